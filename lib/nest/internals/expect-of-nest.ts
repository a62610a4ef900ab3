import { ClientProxy } from '@nestjs/microservices';

/** Throws unless a private part of Nest is as this package knows it. Going on would run handlers twice or not at all. */
export function expectOfNest(isAsExpected: boolean, part: string): asserts isAsExpected {
  if (isAsExpected) return;
  // Clients have had a status since Nest 11.
  if (!('status' in ClientProxy.prototype)) {
    throw new Error(
      'nestjs-gwyh needs Nest 11.1.2 or newer, but this application has Nest 10 or older. Upgrade Nest: ' +
        'npm install @nestjs/common@11 @nestjs/core@11 @nestjs/microservices@11',
    );
  }
  throw new Error(
    `nestjs-gwyh cannot work with the installed version of Nest: ${part} is not as expected. Install one version each of ` +
      '@nestjs/core and @nestjs/microservices from the range in its peerDependencies. If yours is newer, upgrade nestjs-gwyh.',
  );
}

export function expectMethods(value: unknown, owner: string, names: readonly string[]): void {
  for (const name of names) {
    expectOfNest(typeof (value as Record<string, unknown> | undefined)?.[name] === 'function', `${owner}.${name}()`);
  }
}
