import { watchInvalidations } from '../../cache/tools.js';
import type { GwyhNode, MemberInfo } from '../../runtime/index.js';
import { shortId, toJson } from '../output.js';
import { printStream, type StreamFlags } from '../stream.js';
import { LASTING, visit } from '../visit.js';

/** Listing the members for each line would be slow in a large cluster. */
const RELIST_MS = 100;

export function watch(flags: StreamFlags): Promise<number> {
  return visit(flags, LASTING, node =>
    printStream(node, flags, 'invalidations', show => {
      const memberOf = createMemberLookup(node);
      watchInvalidations(node, (seen, { id }) =>
        show(time => {
          const { service, host, address } = memberOf(id) ?? {};
          if (flags.json) return toJson({ time, origin: { id, service, host, address }, ...seen });
          const { type = '-', kind, name, namespace } = seen;
          const cells = [time, shortId(id), service ?? '-', host ?? address ?? '-', type, kind];
          if (name !== undefined) cells.push(toJson(name));
          if (namespace.length > 0) cells.push(`in ${namespace.map(toJson).join(' ')}`);
          return cells.join('  ');
        }),
      );
    }),
  );
}

function createMemberLookup(node: GwyhNode): (id: string) => MemberInfo | undefined {
  let members = new Map<string, MemberInfo>();
  let listedAt = -Infinity;
  return id => {
    if (members.get(id)?.service === undefined && performance.now() - listedAt >= RELIST_MS) {
      members = new Map(node.members().map(member => [member.id, member]));
      listedAt = performance.now();
    }
    return members.get(id);
  };
}
