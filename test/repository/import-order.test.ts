import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';

const STATIC_IMPORT = /^(?:import |(?:import|export) .* from |(?:\S.*)?require\()["']([^"']+)["']/gm;
const { exports } = JSON.parse(readFileSync('package.json', 'utf8'));

/** The packages that a built file loads, in order. */
function packagesOf(file, seen = new Set()) {
  if (seen.has(file)) return [];
  seen.add(file);
  const names = [...readFileSync(file, 'utf8').matchAll(STATIC_IMPORT)].map(([, name]) => name);
  return names.flatMap(name => (name.startsWith('.') ? packagesOf(createRequire(file).resolve(name), seen) : name));
}

// Otherwise Nest 11 starts no WebSocket gateway.
it.each(['dist/lib', 'dist/cjs'])('each entry point in %s loads @nestjs/core before its extensions', folder => {
  const entries = Object.values(exports).flatMap(target => target.default?.replace('dist/lib', folder) ?? []);
  const firsts = entries.flatMap(entry => {
    const name = packagesOf(resolve(entry)).find(each =>
      /^@nestjs\/(core$|microservices|websockets|platform-)/.test(each),
    );
    return name === undefined ? [] : { entry, name };
  });
  expect(firsts.length).toBeGreaterThan(1);
  expect(firsts.filter(({ name }) => name !== '@nestjs/core')).toEqual([]);
});
