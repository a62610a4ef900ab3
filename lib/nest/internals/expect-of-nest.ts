/** Throws unless a private part of Nest is as this package knows it. Going on would run handlers twice or not at all. */
export function expectOfNest(isAsExpected: boolean, part: string): asserts isAsExpected {
  if (isAsExpected) return;
  throw new Error(
    `nestjs-gwyh cannot work with the installed version of Nest: ${part} is not as expected. Upgrade nestjs-gwyh, or ` +
      'install one version each of @nestjs/core and @nestjs/microservices from the range in its peerDependencies.',
  );
}

export function expectMethods(value: unknown, owner: string, names: readonly string[]): void {
  for (const name of names) {
    expectOfNest(typeof (value as Record<string, unknown> | undefined)?.[name] === 'function', `${owner}.${name}()`);
  }
}
