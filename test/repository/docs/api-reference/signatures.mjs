import { ReflectionKind } from 'typedoc';

const MAX_LINE_LENGTH = 100;

export function typeOf(type) {
  // TypeDoc's own text for a function type drops the marks of rest and optional parameters.
  const [call, ...overloads] = type?.declaration?.signatures ?? [];
  if (call === undefined || overloads.length > 0) return type?.toString() ?? 'unknown';
  return `${typeParametersOf(call)}(${parametersOf(call).join(', ')}) => ${typeOf(call.type)}`;
}

/** The first line of a class or interface, or a whole type alias or constant. */
export function declarationOf(item) {
  const name = item.name + typeParametersOf(item);
  if (item.kindOf(ReflectionKind.Variable)) {
    return item.type.declaration?.children ? `const ${name}: object` : `const ${name}: ${typeOf(item.type)}`;
  }
  if (item.kindOf(ReflectionKind.TypeAlias)) return `type ${name}${item.type ? ` = ${typeOf(item.type)}` : ''}`;
  const bases = item.extendedTypes?.map(typeOf).join(', ');
  return `${item.kindOf(ReflectionKind.Class) ? 'class' : 'interface'} ${name}${bases ? ` extends ${bases}` : ''}`;
}

export function signatureOf(signature) {
  const isConstructor = signature.kindOf(ReflectionKind.ConstructorSignature);
  const start = isConstructor
    ? `new ${signature.parent.parent.name}(`
    : `${signature.parent.flags.isStatic ? 'static ' : ''}${signature.name}${signature.parent.flags.isOptional ? '?' : ''}${typeParametersOf(signature)}(`;
  const end = isConstructor ? ')' : `): ${typeOf(signature.type)}`;
  const parameters = parametersOf(signature);
  const line = start + parameters.join(', ') + end;
  if (line.length <= MAX_LINE_LENGTH || parameters.length === 0) return line;
  return [start, ...parameters.map(parameter => `  ${parameter},`), end].join('\n');
}

function parametersOf({ parameters = [] }) {
  return parameters.map(({ name, flags, defaultValue, type }) => {
    const isOptional = flags.isOptional || defaultValue !== undefined;
    const label = name !== '__namedParameters' ? name : isOptional ? 'options' : '{ ... }';
    return `${flags.isRest ? '...' : ''}${label}${isOptional ? '?' : ''}: ${typeOf(type)}`;
  });
}

/** Leaves out long constraints, which TypeDoc gives with every alias expanded. */
function typeParametersOf({ typeParameters = [] }) {
  const texts = typeParameters.map(({ name, type, default: fallback }) => {
    const text = name + (type ? ` extends ${type}` : '') + (fallback ? ` = ${fallback}` : '');
    return text.length > MAX_LINE_LENGTH ? name : text;
  });
  return texts.length > 0 ? `<${texts.join(', ')}>` : '';
}
