import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const { exports: entries } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const files = Object.values<{ types?: { default: string } }>(entries).flatMap(({ types }) =>
  types === undefined ? [] : join(ROOT, types.default),
);

// Without the types of other packages, which would take seconds to read.
const host = ts.createCompilerHost({});
const program = ts.createProgram(
  files,
  { noLib: true, types: [], module: ts.ModuleKind.NodeNext },
  { ...host, fileExists: path => !path.includes('node_modules') && host.fileExists(path) },
);
const checker = program.getTypeChecker();
const resolve = (symbol: ts.Symbol) =>
  symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
const exportsOf = (file: string) =>
  checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!).map(resolve);
const exported = new Set(files.flatMap(exportsOf));

/** The library's own types that a declaration names. The definition of an alias and protected members are not signatures. */
function typesIn(node: ts.Node): ts.Symbol[] {
  if (ts.isTypeAliasDeclaration(node)) return [];
  if (ts.isClassElement(node) && ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Protected) return [];
  // Only Nest calls it.
  if (ts.isConstructorDeclaration(node) && node.parent.name?.text === 'GwyhModule') return [];
  const symbol = ts.isTypeReferenceNode(node) ? checker.getSymbolAtLocation(node.typeName) : undefined;
  const found = symbol && !(symbol.flags & ts.SymbolFlags.TypeParameter) ? [resolve(symbol)] : [];
  ts.forEachChild(node, child => void found.push(...typesIn(child)));
  return found.filter(type => type.declarations !== undefined);
}

it('every type in a public signature is exported', () => {
  const used = [...exported].flatMap(symbol => symbol.declarations!.flatMap(typesIn));
  expect(used.map(({ name }) => name)).toContain('NodeId');
  expect(used.filter(type => !exported.has(type)).map(({ name }) => name)).toEqual([]);
});

it('every export has a doc comment', () => {
  const bare = [...exported].filter(symbol => symbol.getDocumentationComment(checker).length === 0);
  expect(bare.map(({ name }) => name)).toEqual([]);
});

it('the published types have no internal members', () => {
  const sources = program.getSourceFiles();
  expect(sources.filter(({ text }) => /declare class GwyhNode\b/.test(text))).toHaveLength(1);
  expect(sources.filter(({ text }) => text.includes('@internal')).map(({ fileName }) => fileName)).toEqual([]);
});
