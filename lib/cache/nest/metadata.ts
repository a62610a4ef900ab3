/** What `reflect-metadata`, which Nest loads, adds to `Reflect`. */
export const metadata = Reflect as unknown as {
  getMetadata(key: unknown, target: object, name?: string | symbol): unknown;
  getOwnMetadata(key: unknown, target: object, name: string | symbol): unknown[] | undefined;
  getOwnMetadataKeys(target: object): unknown[];
  defineMetadata(key: unknown, value: unknown, target: object): void;
};

export function listOf<Item = unknown>(key: string, type: object): Item[] {
  return (metadata.getMetadata(key, type) ?? []) as Item[];
}
