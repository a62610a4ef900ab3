import assert from 'node:assert/strict';
import ts from 'typescript';
import { CURRENT, entryPoints, readManifest, RELEASE, resolveDeclarations, VERSIONS } from '../installations.mjs';

/** Names that are gone on purpose. One that the released manual shows needs a step in docs/upgrading.md. */
const REMOVED = ['nestjs-gwyh/cache type GwyhKeyvStoreOptions.invalidateOnSet'];

const COMPILER_OPTIONS = { module: ts.ModuleKind.NodeNext, lib: ['lib.es2025.d.ts'], types: ['node'] };

/** Every released entry point, export, public member of an exported class or type, and metric still exists. */
export async function publicNames(cluster) {
  const names = {};
  for (const node of await cluster.add(...VERSIONS.map(version => ({ version })))) {
    const found = [...(await node.call('metricNames')), ...(await node.call('prometheusNames'))];
    for (const specifier of entryPoints(node.version)) found.push(...(await node.call('exportNames', specifier)));
    names[node.version] = [...found, ...manifestNames(node.version), ...declaredNames(node.version)];
  }
  const released = names[RELEASE];
  assert.ok(released.includes('nestjs-gwyh type GwyhNodeOptions.keys'), 'the released types were not read');
  const missing = released.filter(name => !names[CURRENT].includes(name) && !REMOVED.includes(name));
  assert.ok(missing.length === 0, `Names of ${RELEASE} are missing:\n${missing.join('\n')}`);
  return `${released.length} names`;
}

/** The conditions of each entry point, such as `require`. */
function manifestNames(version) {
  return Object.entries(readManifest(version).exports).flatMap(([path, target]) =>
    (typeof target === 'string' ? ['default'] : Object.keys(target)).map(name => `entry point ${path} for ${name}`),
  );
}

function declaredNames(version) {
  const specifiers = entryPoints(version);
  const files = specifiers.map(specifier => resolveDeclarations(version, specifier));
  const program = ts.createProgram(files, COMPILER_OPTIONS);
  const checker = program.getTypeChecker();
  return files.flatMap((file, i) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).flatMap(exported => {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const members = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)]
        .flatMap(type => (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection) ? type.getProperties() : []))
        .filter(isPublic);
      const name = `${specifiers[i]} type ${exported.name}`;
      return [name, ...members.map(member => `${name}.${member.name}`)];
    }),
  );
}

function isPublic(member) {
  // The compiler's names for symbol keys and #private fields are not stable.
  if (/^(__@|#)/.test(member.name) || member.getJsDocTags().some(tag => tag.name === 'internal')) return false;
  return !member.declarations?.some(node => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private);
}
