import { ReflectionKind } from 'typedoc';
import { declarationOf, signatureOf, typeOf } from './signatures.mjs';

const GROUPS = [
  ['Classes', item => item.kindOf(ReflectionKind.Class) && !item.name.endsWith('Error')],
  ['Functions', item => item.kindOf(ReflectionKind.Function)],
  ['Constants', item => item.kindOf(ReflectionKind.Variable)],
  ['Errors', item => item.kindOf(ReflectionKind.Class)],
  ['Types', () => true],
];

const NEST_HOOK = /^(on|before)(Module|Application)[A-Z]/;

/** Block tags that are shown. Others, such as Nest's `@publicApi`, are markers. */
const TAG_LABELS = {
  '@returns': 'Returns:',
  '@throws': 'Throws:',
  '@default': 'Default:',
  '@defaultValue': 'Default:',
  '@deprecated': '**Deprecated.**',
  '@see': 'See',
  '@example': 'Example:',
};

/**
 * Writes the page of one entry point from TypeDoc's model. TypeDoc's Markdown plugin repeats each signature as headings
 * and tables, which makes the pages about twice as long.
 */
export class PageWriter {
  /** `homes` has the page on which each export is described. */
  constructor(entry, homes) {
    this.entry = entry;
    this.homes = homes;
  }

  write() {
    const { specifier, exported, page } = this.entry;
    const own = exported.filter(item => this.homes.get(item) === page);
    const others = exported.filter(item => !own.includes(item));
    const groups = GROUPS.map(group => [group[0], own.filter(item => GROUPS.find(([, has]) => has(item)) === group)]);
    const contents = [...groups, ['Re-exported', others]]
      .filter(([, items]) => items.length > 0)
      .map(([title, items]) => `- **${title}:** ${items.map(item => this.link(item)).join(', ')}`);
    const entries = groups.flatMap(([, items]) => items).flatMap(item => this.describe(item));
    return [`# ${specifier}`, contents.join('\n'), ...entries].filter(Boolean).join('\n\n');
  }

  describe(item) {
    const heading = `## ${item.name}`;
    if (item.signatures !== undefined) return [heading, ...this.describeCalls(item)];
    // What comes from another exported type is described there.
    const members = (item.children ?? item.type?.declaration?.children ?? []).filter(
      member => !this.homes.has(member.inheritedFrom?.reflection?.parent) && isForUsers(member, item),
    );
    const methods = members.filter(member => member.signatures !== undefined);
    const properties = members.filter(member => member.signatures === undefined);
    const bases = (item.extendedTypes ?? []).map(type => type.reflection).filter(base => this.homes.has(base));
    return [
      heading,
      codeBlock(declarationOf(item)),
      this.comment(item.comment),
      bases.length > 0 && `Also has the members of ${bases.map(base => this.link(base)).join(' and ')}.`,
      properties.length > 0 && this.propertyTable(properties),
      ...methods.flatMap(method => [
        method.kindOf(ReflectionKind.Constructor) ? `### new ${item.name}()` : `### ${item.name}.${method.name}()`,
        ...this.describeCalls(method),
      ]),
    ];
  }

  describeCalls({ signatures, comment }) {
    // Overloads with the same description share a code block.
    const overloads = new Map();
    for (const signature of signatures) {
      const text = [this.comment(signature.comment), this.parameterList(signature)].filter(Boolean).join('\n\n');
      overloads.set(text, [...(overloads.get(text) ?? []), signatureOf(signature)]);
    }
    return [...[...overloads].flatMap(([text, lines]) => [codeBlock(lines.join('\n')), text]), this.comment(comment)];
  }

  parameterList({ parameters = [] }) {
    return parameters
      .flatMap(parameter => [
        [parameter.name, parameter.comment],
        ...(parameter.type?.declaration?.children ?? []).map(key => [`${parameter.name}.${key.name}`, key.comment]),
      ])
      .filter(([, comment]) => comment !== undefined)
      .map(([name, comment]) => `- \`${name}\`: ${oneLine(this.comment(comment))}`)
      .join('\n');
  }

  propertyTable(properties) {
    const rows = properties.flatMap(property => this.propertyRows(property, ''));
    return ['| Property | Type | Description |', '| --- | --- | --- |', ...rows].join('\n');
  }

  propertyRows(property, prefix) {
    const { type, comment } = property.getSignature ?? property;
    const name = prefix + property.name;
    const nested = (type?.declaration?.children ?? []).filter(child => child.comment !== undefined);
    const text = nested.length > 0 ? 'object' : typeOf(type);
    const cells = [
      `\`${name}${property.flags.isOptional ? '?' : ''}\``,
      this.homes.has(type?.reflection) ? this.link(type.reflection, text) : `\`${text}\``,
      this.comment(comment),
    ];
    const row = `| ${cells.map(cell => oneLine(cell).replaceAll('|', '\\|')).join(' | ')} |`;
    return [row, ...nested.flatMap(child => this.propertyRows(child, `${name}.`))];
  }

  comment(comment) {
    if (comment === undefined) return '';
    const tags = comment.blockTags
      .filter(({ tag }) => tag in TAG_LABELS)
      .map(({ tag, content }) => {
        // TypeDoc wraps a default value in a code block.
        const text = tag.startsWith('@default')
          ? this.text(content).replace(/^```ts\n(.*)\n```$/s, '$1')
          : this.text(content);
        return TAG_LABELS[tag] + (text.startsWith('```') ? '\n\n' : ' ') + text;
      });
    return [this.text(comment.summary), ...tags].filter(Boolean).join('\n\n');
  }

  text(parts) {
    const texts = parts.map(({ kind, text, target }) => {
      if (kind === 'inline-tag') return this.homes.has(target) ? this.link(target, text) : `\`${text}\``;
      return kind === 'text' ? text.replace(/\bdocs\/([\w/-]+\.md(?:#[\w-]+)?)/g, '[docs/$1](../../$1)') : text;
    });
    return texts.join('').trim();
  }

  link(item, text = item.name) {
    const home = this.homes.get(item);
    return `[\`${text}\`](${home === this.entry.page ? '' : home}#${item.name.toLowerCase()})`;
  }
}

/** An override without a comment gets that of its base class. If that is another package's, so is the documentation. */
function isDescribedElsewhere(member) {
  const comments = (member.signatures ?? [member]).map(({ comment }) => comment);
  return comments.every(comment => comment?.sourcePath?.includes('node_modules'));
}

/** Leaves out what only Nest or the library calls, default constructors, and the `name` of an error. */
function isForUsers(member, owner) {
  if (isDescribedElsewhere(member)) return false;
  const isError = owner.name.endsWith('Error');
  if (!member.kindOf(ReflectionKind.Constructor))
    return !NEST_HOOK.test(member.name) && !(isError && member.name === 'name');
  const isCreatedByNest = /(Context|Module)$/.test(owner.name);
  return !isError && !isCreatedByNest && member.signatures.some(({ parameters }) => parameters?.length > 0);
}

function codeBlock(code) {
  return `\`\`\`ts\n${code}\n\`\`\``;
}

function oneLine(text) {
  return text.replace(/\s*\n\s*/g, ' ');
}
