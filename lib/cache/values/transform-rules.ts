import { chainOf, sourceOf } from './classes.js';

const STORAGE_FILE = /class-transformer[\\/]\w+[\\/]storage\.js$/;
const TABLES = ['_excludeMetadatas', '_exposeMetadatas', '_transformMetadatas', '_typeMetadatas'];

const withSource = (_name: string, part: unknown): unknown => sourceOf(part) || part;

/**
 * What `@Exclude()` and the other decorators of class-transformer say about a prototype. The code of its class does not
 * show them, so two classes may differ in nothing else. Only the copies that the application has loaded are read.
 */
export function transformRulesOf(prototype: object): string[] {
  const { cache } = process.getBuiltinModule('node:module').createRequire(process.execPath);
  const files = Object.keys(cache ?? {}).filter(file => STORAGE_FILE.test(file));
  const storages = files.map(file => cache[file]?.exports?.defaultMetadataStorage);
  const tables = TABLES.flatMap(name => storages.map(storage => [name, storage?.[name]]));
  const found = chainOf(prototype).flatMap(each => tables.map(([name, table]) => [name, table?.get(each.constructor)]));
  return found.flatMap(([name, rules]) => (rules === undefined ? [] : JSON.stringify([name, ...rules], withSource)));
}
