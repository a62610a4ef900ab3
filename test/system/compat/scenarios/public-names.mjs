import assert from 'node:assert/strict';
import ts from 'typescript';
import { CURRENT, entryPoints, readManifest, resolveDeclarations } from '../installations.mjs';
import { createProgram } from '../types/compare-declarations.mjs';

/** Every released entry point, export, public member of an exported class or type, and metric still exists. */
export async function publicNames(cluster, releases) {
  const names = {};
  for (const node of await cluster.add(...[CURRENT, ...releases].map(version => ({ version })))) {
    const found = [...(await node.call('metricNames')), ...(await node.call('prometheusNames'))];
    for (const specifier of entryPoints(node.version)) found.push(...(await node.call('exportNames', specifier)));
    names[node.version] = [...found, ...manifestNames(node.version), ...declaredNames(node.version)];
  }
  for (const release of releases) {
    assert.ok(
      names[release].includes('nestjs-gwyh type GwyhNodeOptions.keys'),
      `the types of ${release} were not read`,
    );
    const missing = names[release].filter(name => !names[CURRENT].includes(name));
    assert.ok(missing.length === 0, `Names of ${release} are missing:\n${missing.join('\n')}`);
  }
  return releases.map(release => `${names[release].length} names`).join(', ');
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
  const program = createProgram(files);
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
