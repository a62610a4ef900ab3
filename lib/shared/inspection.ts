// A provider can be any value, such as a Proxy that throws outside a request, or connects when a property is read.

const NO_SUCH_MEMBER = 'nestjs-gwyh: no such member';

/** Runs no getter. */
export function ownValue(provider: unknown, key: string | symbol): unknown {
  try {
    return Object.getOwnPropertyDescriptor(provider ?? {}, key)?.value;
  } catch {
    return undefined;
  }
}

/** Runs no getter. False for an automatic mock, which claims to have every member. */
export function hasMembers(provider: unknown, ...names: string[]): boolean {
  if (typeof provider !== 'object' || provider === null) return false;
  try {
    return names.every(name => name in provider) && !(NO_SUCH_MEMBER in provider);
  } catch {
    return false;
  }
}
