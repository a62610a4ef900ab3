// CommonJS, because an ES module cannot catch a failed static import. Bundlers take a `require()` in `try` as optional.

/** The global registries of the installed clients. With both, either may be the one that the application serves. */
function globalRegistries(): object[] {
  const registries = new Set<object>();
  try {
    registries.add(require('@prometheus-io/client').register);
  } catch (error) {
    throwUnlessMissing(error);
  }
  try {
    registries.add(require('prom-client').register);
  } catch (error) {
    throwUnlessMissing(error);
  }
  return [...registries];
}

function throwUnlessMissing(error: unknown): void {
  // Bundlers set no code.
  if (!/MODULE_NOT_FOUND|Cannot find module|Dynamic require/.test(`${(error as NodeJS.ErrnoException).code} ${error}`))
    throw error;
}

export = globalRegistries;
