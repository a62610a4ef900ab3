// Finds changes to declarations that would stop released code from compiling.
//
// The compiler's assignability cannot decide this. It treats two copies of a class with private members as unrelated,
// accepts a narrowed method parameter, and overlooks a removed optional member. So the types are walked in pairs.
import ts from 'typescript';

const { ModifierFlags, ObjectFlags, SignatureKind, SymbolFlags, TypeFlags } = ts;

/** Users only supply the type, as with options. It may accept more than before. */
const INPUT = 'input';
/** Users read the type, and also write it in fixtures and stubs. It may only gain optional members. */
const EXACT = 'exact';

const COMPILER_OPTIONS = {
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  lib: ['lib.es2023.d.ts'],
  types: ['node'],
  strict: true,
  noEmit: true,
};

/** All programs share the parsed files, most of which are the declarations of Node.js, Nest and RxJS. */
const sourceFiles = new Map();

export function createProgram(files) {
  const host = ts.createCompilerHost(COMPILER_OPTIONS);
  const { getSourceFile } = host;
  host.getSourceFile = (name, ...rest) => {
    if (!sourceFiles.has(name)) sourceFiles.set(name, getSourceFile(name, ...rest));
    return sourceFiles.get(name);
  };
  return ts.createProgram(files, COMPILER_OPTIONS, host);
}

/**
 * Compares pairs of declaration files, `{ released, current }`, and returns `{ exportCount, problems }` for each.
 * `isOwn(fileName)` tells the package's files from those of its dependencies. Problems that match a pattern in
 * `accepted` are left out.
 */
export function compareDeclarations(pairs, isOwn, accepted = []) {
  const program = createProgram(pairs.flatMap(({ released, current }) => [released, current]));
  const ownFiles = program.getSourceFiles().filter(file => isOwn(file.fileName));
  // A type that does not resolve becomes `any`, which is compatible with everything.
  const errors = ownFiles.flatMap(file => program.getSemanticDiagnostics(file));
  if (errors.length > 0) throw new Error(ts.formatDiagnostics(errors, ts.createCompilerHost(COMPILER_OPTIONS)));

  const comparison = new Comparison(program.getTypeChecker(), ownFiles, accepted);
  return pairs.map(({ released, current }) =>
    comparison.compareModules(program.getSourceFile(released), program.getSourceFile(current)),
  );
}

/** Each `compare` method takes the released item and the current one, and returns a list of problems. */
class Comparison {
  #checker;
  #ownFiles;
  #accepted;
  /** Problems by pair of types and mode. */
  #results = new Map();
  /** The types that the declarations apply `keyof` to, such as event maps. */
  #keySources = new Set();

  constructor(checker, ownFiles, accepted) {
    this.#accepted = accepted;
    this.#checker = checker;
    this.#ownFiles = new Set(ownFiles);
    const visit = node => {
      if (ts.isTypeOperatorNode(node) && node.operator === ts.SyntaxKind.KeyOfKeyword) {
        this.#keySources.add(checker.getTypeFromTypeNode(node.type));
      }
      ts.forEachChild(node, visit);
    };
    ownFiles.forEach(visit);
  }

  compareModules(releasedFile, currentFile) {
    const [released, current] = [releasedFile, currentFile].map(file => this.#exportsOf(file));
    const problems = [...released].flatMap(([name, before]) =>
      current.has(name) ? this.#compareExports(before, current.get(name), name) : `${name} is no longer exported`,
    );
    return { exportCount: released.size, problems: [...new Set(problems)] };
  }

  #compareExports(before, after, name) {
    const checker = this.#checker;
    const problems = [];
    if (before.isValue) {
      if (!after.isValue) return [`${name} is no longer exported as a value`];
      const types = [before, after].map(({ symbol }) => checker.getTypeOfSymbol(symbol));
      problems.push(...this.#compareTypes(...types, EXACT, name));
    }
    if (before.symbol.flags & SymbolFlags.Type) {
      if (!(after.symbol.flags & SymbolFlags.Type)) return [`${name} is no longer exported as a type`];
      const types = [before, after].map(({ symbol }) => checker.getDeclaredTypeOfSymbol(symbol));
      // A union of names keys users' tables. Other types are compared exactly where the API hands them out.
      const isNames = alternativesOf(types[0]).every(type => type.isLiteral());
      problems.push(
        ...this.#compareTypeParameters(...[before, after].map(({ symbol }) => this.#typeParametersOf(symbol)), name),
        ...this.#compareTypes(...types, isNames ? EXACT : INPUT, name),
        ...this.#comparePrivateNames(...types, name),
      );
    }
    return problems;
  }

  /** Unlike a #private or symbol key, a `private` name collides with the same name in a subclass. */
  #comparePrivateNames(before, after, path) {
    return after
      .getProperties()
      .filter(member => hasPrivateName(member) && before.getProperty(member.name) === undefined)
      .map(({ name }) => `${path}.${name} is a new private name, which a subclass may have taken`)
      .filter(problem => !this.#accepted.some(pattern => pattern.test(problem)));
  }

  #compareTypes(before, after, mode, path) {
    if (before === after) return [];
    const isClass = this.#isOwn(before.symbol) && before.symbol.flags & SymbolFlags.Class;
    if (isClass) mode = EXACT;
    const key = `${before.id} ${after.id} ${mode}`;
    if (this.#results.has(key)) return this.#results.get(key);
    // Ends the recursion of a type that refers to itself.
    this.#results.set(key, []);
    const name = this.#nameOf(before);
    // Filtered here, or accepted problems would make an unrelated overload look like the closest one.
    const problems = [...new Set(this.#compareByKind(before, after, mode, name ?? path))].filter(
      problem => !this.#accepted.some(pattern => pattern.test(problem)),
    );
    // Problems of an unnamed type carry the path of this use.
    if (name === undefined && problems.length > 0) this.#results.delete(key);
    else this.#results.set(key, problems);
    return problems;
  }

  #compareByKind(before, after, mode, path) {
    const checker = this.#checker;
    const both = flags => before.flags & flags && after.flags & flags;
    const unless = isCompatible =>
      isCompatible ? [] : [`${path} changed from ${this.#print(before)} to ${this.#print(after)}`];

    if (mode === INPUT && after.flags & (TypeFlags.Any | TypeFlags.Unknown)) return [];
    if (before.isUnion() || after.isUnion()) return this.#compareUnions(before, after, mode, path);
    if (both(TypeFlags.UniqueESSymbol)) return unless(before.symbol.name === after.symbol.name);
    if (both(TypeFlags.TypeParameter)) return unless(positionOf(before) === positionOf(after));
    if (both(TypeFlags.IndexedAccess)) {
      return ['objectType', 'indexType'].flatMap(part => this.#compareTypes(before[part], after[part], mode, path));
    }
    // These have no members until their type arguments are known, so their definitions must stay the same.
    if (both(TypeFlags.Instantiable)) return unless(this.#print(before, true) === this.#print(after, true));

    // Such as `T & string`, where the compiler sees two unrelated type parameters.
    if (both(TypeFlags.Intersection) && !isObject(before) && before.types.length === after.types.length) {
      return before.types.flatMap((type, i) => this.#compareTypes(type, after.types[i], mode, path));
    }

    if (isObject(before) && isObject(after)) {
      const isForeign = type =>
        type.symbol?.flags & (SymbolFlags.Class | SymbolFlags.Interface) && !this.#isOwn(type.symbol);
      const isSameGeneric = before.target === after.target && before.objectFlags & ObjectFlags.Reference;
      const becameReadonly =
        checker.isArrayType(before) &&
        checker.isArrayType(after) &&
        mode === INPUT &&
        after.symbol.name === 'ReadonlyArray';
      if (isSameGeneric || becameReadonly) return this.#compareTypeArguments(before, after, mode, path);
      if (!isForeign(before) && !isForeign(after)) return this.#compareObjects(before, after, mode, path);
    }
    return unless(
      checker.isTypeAssignableTo(before, after) && (mode === INPUT || checker.isTypeAssignableTo(after, before)),
    );
  }

  #compareTypeArguments(before, after, mode, path) {
    const [released, current] = [before, after].map(type => this.#checker.getTypeArguments(type));
    // The compiler may append the type of `this`.
    return released
      .slice(0, before.target.typeParameters?.length ?? 0)
      .flatMap((type, i) => this.#compareTypes(type, current[i], mode, path));
  }

  #compareUnions(before, after, mode, path) {
    const [released, current] = [before, after].map(alternativesOf);
    const findMatch = (type, candidates, compare, verb) => {
      const attempts = candidates.map(compare);
      if (attempts.some(problems => problems.length === 0)) return [];
      // For an object, the differences from the closest object say more.
      const closest = shortest(attempts.filter((_, i) => isObject(type) && isObject(candidates[i])));
      return closest ?? [`${path} ${verb} ${this.#print(type)}`];
    };
    const lost = released.flatMap(type =>
      findMatch(type, current, other => this.#compareTypes(type, other, mode, path), 'no longer includes'),
    );
    if (mode === INPUT) return lost;
    const gained = current.flatMap(type =>
      findMatch(type, released, other => this.#compareTypes(other, type, mode, path), 'now includes'),
    );
    return [...lost, ...gained];
  }

  #compareObjects(before, after, mode, path) {
    const checker = this.#checker;
    const [released, current] = [before, after].map(type => this.#membersOf(type));
    const problems = [...released].flatMap(([name, member]) =>
      this.#compareMembers(member, current.get(name), mode, `${path}.${name}`),
    );

    // Users get instances of a class from its constructor, which supplies new members.
    const added = before.symbol?.flags & SymbolFlags.Class ? [] : [...current].filter(([name]) => !released.has(name));
    for (const [name, member] of added) {
      if (this.#keySources.has(before))
        problems.push(`${path}.${name} is a new key, which a Record<keyof ${path}, T> lacks`);
      else if (!isOptional(member)) problems.push(`${path}.${name} is new and must be optional`);
    }

    for (const { keyType, type } of checker.getIndexInfosOfType(before)) {
      const index = checker.getIndexInfosOfType(after).find(info => info.keyType === keyType);
      const indexPath = `${path}[${this.#print(keyType)}]`;
      problems.push(...(index ? this.#compareTypes(type, index.type, mode, indexPath) : [`${indexPath} was removed`]));
    }

    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      const [signatures, overloads] = [before, after].map(type =>
        checker.getSignaturesOfType(type, kind).filter(({ declaration }) => !declaration || isPublic(declaration)),
      );
      const callPath = kind === SignatureKind.Construct ? `new ${path}()` : `${path}()`;
      for (const signature of signatures) {
        const attempts = overloads.map(overload => this.#compareSignatures(signature, overload, mode, callPath));
        problems.push(...(shortest(attempts) ?? [`${callPath} can no longer be called`]));
      }
    }
    return problems;
  }

  #compareMembers(before, after, mode, path) {
    if (after === undefined) return [`${path} was removed`];
    if (isOptional(before) && !isOptional(after)) return [`${path} is no longer optional`];
    if (!isOptional(before) && isOptional(after) && mode === EXACT) return [`${path} became optional`];
    if (!isReadonly(before) && isReadonly(after)) return [`${path} became read-only`];
    return this.#compareTypes(...[before, after].map(member => this.#checker.getTypeOfSymbol(member)), mode, path);
  }

  #compareSignatures(before, after, mode, path) {
    const problems = this.#compareTypeParameters(before.typeParameters, after.typeParameters, path);
    // A user's callback may ignore further arguments.
    if (mode === EXACT && this.#requiredCount(after) > this.#requiredCount(before)) {
      problems.push(`${path} requires more arguments`);
    }
    // Users implement function types, and a wider parameter would reject their functions. Methods are bivariant.
    const parameterMode = before.declaration && ts.isFunctionTypeNode(before.declaration) ? EXACT : INPUT;
    for (const [i, { name }] of before.parameters.entries()) {
      const parameterPath = `${path} parameter ${name}`;
      if (i >= after.parameters.length && !hasRest(after)) problems.push(`${parameterPath} was removed`);
      else {
        const types = [before, after].map(signature =>
          this.#parameterType(signature, i, hasRest(before) === hasRest(after)),
        );
        problems.push(...this.#compareTypes(...types, parameterMode, parameterPath));
      }
    }
    return [...problems, ...this.#compareTypes(before.getReturnType(), after.getReturnType(), mode, `${path} result`)];
  }

  #compareTypeParameters(released = [], current = [], path) {
    if (current.length < released.length) return [`${path} has fewer type parameters`];
    const unknown = this.#checker.getUnknownType();
    return current.flatMap((after, i) => {
      const before = released[i];
      const parameterPath = `${path} type parameter ${after.symbol.name}`;
      if (!after.getDefault() && (!before || before.getDefault())) return [`${parameterPath} needs a default`];
      if (!before) return [];
      return [
        ...this.#compareTypes(
          before.getConstraint() ?? unknown,
          after.getConstraint() ?? unknown,
          INPUT,
          parameterPath,
        ),
        ...(before.getDefault()
          ? this.#compareTypes(before.getDefault(), after.getDefault(), EXACT, parameterPath)
          : []),
      ];
    });
  }

  /** `{ symbol, isValue }` by exported name. */
  #exportsOf(file) {
    const checker = this.#checker;
    const module = checker.getSymbolAtLocation(file);
    // Leaves out classes that are exported with `export type`.
    const values = new Set(
      checker
        .getTypeOfSymbol(module)
        .getProperties()
        .map(({ name }) => name),
    );
    return new Map(
      checker.getExportsOfModule(module).map(exported => {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        return [exported.name, { symbol, isValue: values.has(exported.name) }];
      }),
    );
  }

  #membersOf(type) {
    const members = type
      .getProperties()
      .filter(member => member.name !== 'prototype' && (member.declarations ?? []).every(isPublic));
    // The compiler's name for a symbol key ends in a serial number.
    return new Map(members.map(member => [member.name.replace(/^__@(.*)@\d+$/, '[$1]'), member]));
  }

  #typeParametersOf(symbol) {
    const nodes = symbol.declarations.find(node => node.typeParameters)?.typeParameters;
    return nodes?.map(node => this.#checker.getTypeAtLocation(node));
  }

  /** The declared type of a parameter or, if the signatures do not line up, the type of the argument at its position. */
  #parameterType(signature, i, isAligned) {
    const parameter = signature.parameters[i];
    return isAligned && parameter ? this.#checker.getTypeOfSymbol(parameter) : signature.getTypeParameterAtPosition(i);
  }

  #requiredCount({ parameters }) {
    return parameters.filter(({ valueDeclaration: node }) => !node?.dotDotDotToken && !node?.questionToken).length;
  }

  #isOwn(symbol) {
    return symbol?.declarations?.some(node => this.#ownFiles.has(node.getSourceFile())) ?? false;
  }

  /** A problem is reported under the type's own name, and so only once however often the type is used. */
  #nameOf(type) {
    const isDeclared = type.symbol?.flags & (SymbolFlags.Class | SymbolFlags.Interface);
    const symbol = type.aliasSymbol ?? (isDeclared ? type.symbol : undefined);
    if (!this.#isOwn(symbol)) return undefined;
    return type.aliasTypeArguments ? this.#print(type) : symbol.name;
  }

  #print(type, inFull = false) {
    const { InTypeAlias, NoTruncation, UseAliasDefinedOutsideCurrentScope } = ts.TypeFormatFlags;
    const flags = UseAliasDefinedOutsideCurrentScope | (inFull ? InTypeAlias | NoTruncation : 0);
    return this.#checker.typeToString(type, undefined, flags);
  }
}

const alternativesOf = type => (type.isUnion() ? type.types : [type]);
const isObject = type => (type.isIntersection() ? type.types.every(isObject) : Boolean(type.flags & TypeFlags.Object));
const isOptional = member => Boolean(member.flags & SymbolFlags.Optional);
const hasRest = ({ parameters }) => parameters.at(-1)?.valueDeclaration?.dotDotDotToken !== undefined;
const shortest = lists => lists.toSorted((a, b) => a.length - b.length)[0];

function isPublic(node) {
  if (ts.getCombinedModifierFlags(node) & ModifierFlags.NonPublicAccessibilityModifier) return false;
  if (node.name && ts.isPrivateIdentifier(node.name)) return false;
  return !ts.getJSDocTags(node).some(tag => tag.tagName.text === 'internal');
}

function hasPrivateName({ declarations = [] }) {
  return declarations.some(
    node => ts.getCombinedModifierFlags(node) & ModifierFlags.Private && ts.isIdentifier(node.name),
  );
}

function isReadonly({ flags, declarations = [] }) {
  if (flags & SymbolFlags.Accessor) return !(flags & SymbolFlags.SetAccessor);
  return declarations.some(node => ts.getCombinedModifierFlags(node) & ModifierFlags.Readonly);
}

/** Identifies a type parameter without its name, which users do not see. */
function positionOf({ symbol }) {
  const [node] = symbol.declarations;
  return `${ts.isFunctionLike(node.parent) ? 'call' : 'type'} ${node.parent.typeParameters?.indexOf(node)}`;
}
