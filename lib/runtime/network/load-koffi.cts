// CommonJS, because both builds of the package need the path of this file.

/** Loads the optional koffi package, out of sight of bundlers, which would fail on its binary. Throws if it cannot. */
function loadKoffi(): unknown {
  const { createRequire } = require('node:module') as typeof import('node:module');
  const load = Reflect.apply(createRequire, undefined, [__filename]) as (name: string) => unknown;
  return load('koffi');
}

export = loadKoffi;
