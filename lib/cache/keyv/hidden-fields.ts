import type { Keyv } from 'keyv';
import type { Log } from '../../runtime/internal.js';

const CODE = 'GWYH_KEYV_HIDDEN_FIELD';

/** How much of a value is examined, so that a large one costs little more than a small one. */
const MAX_OBJECTS = 64;
const MAX_ELEMENTS = 4;

/** Where the decorators of class-transformer keep their metadata. `@nestjs/mapped-types` reads it there too. */
const STORAGE_MODULE = 'class-transformer/cjs/storage.js';
const CLASS_TO_PLAIN = 1;

interface MetadataStorage {
  getStrategy(type: Function): string;
  getExcludedProperties(type: Function, direction: number): string[];
  getExposedProperties(type: Function, direction: number): string[];
}

let loadingStorage: Promise<MetadataStorage | undefined> | undefined;

/** Warns once for each class whose instances are serialized with a field that `@Exclude()` should hide. */
export class HiddenFields {
  constructor(private readonly logger: Log) {}

  /** Checks the values that a Keyv 5 is given, since its store receives only their text. */
  watch(keyv: Keyv): void {
    if (this.logger.isMuted(CODE)) return;
    // A subclass or a mock may lack Keyv's hooks, and an error here would fail each `set()` unnoticed.
    keyv.hooks?.addHandler?.('preSet', ({ value }: { value: unknown }) => {
      // Without a serializer, the store keeps the instance.
      if (keyv.serialize) void this.check(value);
    });
  }

  private async check(value: unknown): Promise<void> {
    try {
      const fieldsByClass = findInstances(value);
      if (fieldsByClass.size === 0) return;
      const storage = await (loadingStorage ??= loadStorage(STORAGE_MODULE));
      if (storage === undefined) return;
      for (const [type, fields] of fieldsByClass) {
        const hidden = findHidden(storage, type, fields);
        if (hidden !== undefined) this.warn(type.name, hidden);
      }
    } catch {
      // A proxy may refuse inspection, and another version of class-transformer may have other methods.
    }
  }

  private warn(className: string, field: string): void {
    this.logger.warnOnce(
      CODE,
      `GwyhKeyvStore returns an instance of ${JSON.stringify(className)} as a plain object, so @Exclude() no longer ` +
        `hides its field ${JSON.stringify(field)}, and responses may show it. Cache the result of instanceToPlain(), or ` +
        `use @GwyhCached(), which keeps classes. If you restore the class after each read, add "${CODE}" to "mutedWarnings".`,
      className,
    );
  }
}

/** The application may not have the package, so bundlers must not look for it. */
async function loadStorage(name: string): Promise<MetadataStorage | undefined> {
  try {
    return (await import(/* webpackIgnore: true */ /* @vite-ignore */ name)).defaultMetadataStorage;
  } catch {
    return undefined;
  }
}

function findHidden(storage: MetadataStorage, type: Function, fields: ReadonlySet<string>): string | undefined {
  const excluded = storage.getExcludedProperties(type, CLASS_TO_PLAIN).find(field => fields.has(field));
  if (excluded !== undefined || storage.getStrategy(type) !== 'excludeAll') return excluded;
  const exposed = storage.getExposedProperties(type, CLASS_TO_PLAIN);
  return [...fields].find(field => !exposed.includes(field));
}

/** Returns the classes in a value, each with the fields that its instances have set. Runs no getter of a field. */
function findInstances(value: unknown): Map<Function, Set<string>> {
  const fieldsByClass = new Map<Function, Set<string>>();
  const objects: object[] = [];
  const visit = (part: unknown): void => {
    // With toJSON(), the object itself decides what is stored.
    const isCopied = typeof part === 'object' && part !== null && !('toJSON' in part) && !ArrayBuffer.isView(part);
    if (isCopied && objects.length < MAX_OBJECTS) objects.push(part);
  };
  visit(value);
  // The loop also visits what it appends.
  for (const object of objects) {
    if (Array.isArray(object)) {
      object.slice(0, MAX_ELEMENTS).forEach(visit);
      continue;
    }
    const type: Function = Object.getPrototypeOf(object)?.constructor ?? Object;
    if (type.name !== 'Object' && !fieldsByClass.has(type)) fieldsByClass.set(type, new Set());
    const fields = fieldsByClass.get(type);
    for (const name of Object.keys(object)) {
      const part: unknown = Object.getOwnPropertyDescriptor(object, name)?.value;
      if (part !== undefined && typeof part !== 'function') fields?.add(name);
      visit(part);
    }
  }
  return fieldsByClass;
}
