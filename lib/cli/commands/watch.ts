import { isDeepStrictEqual } from 'node:util';
import { type BroadcastMeta, decodeEvent, GWYH_VISITOR, matchesPattern } from '../../index.js';
import { parseJson } from '../../shared/index.js';
import { shortId, toJson } from '../output.js';
import { printStream, type StreamFlags } from '../stream.js';
import { LASTING, visit } from '../visit.js';
import { toolInternalsOf } from '../../runtime/internal.js';

interface WatchFlags extends StreamFlags {
  readonly zone?: string;
}

export function watch(filter: unknown, flags: WatchFlags): Promise<number> {
  const place = flags.zone === undefined ? {} : { zone: flags.zone, tags: { [GWYH_VISITOR]: 'watch' } };
  return visit(flags, { ...LASTING, ...place }, node =>
    printStream(node, flags, 'events', show => {
      const onEvent = ({ payload, origin, hops }: BroadcastMeta & { payload: Uint8Array }): void => {
        const { pattern, data, metadata: headers } = decode(payload);
        if (!matches(filter, pattern)) return;
        show(time => {
          if (flags.json) return toJson({ time, origin, hops, pattern, data, headers });
          return [time, shortId(origin.id), origin.zone ?? '-', pattern ?? '(bytes)', toJson(data)].join('  ');
        });
      };
      if (typeof filter !== 'string') return void node.onBroadcast((payload, meta) => onEvent({ ...meta, payload }));
      // Emitters then send nothing else, which matters on a slow link.
      toolInternalsOf(node).announceInterest(onEvent, { names: [], wildcards: [filter] });
      toolInternalsOf(node).onBroadcastEvent(onEvent);
    }),
  );
}

function decode(payload: Uint8Array): { pattern?: string; data: unknown; metadata?: object } {
  try {
    return decodeEvent(payload);
  } catch {
    // Broadcast by a node without Nest.
    return { data: payload };
  }
}

function matches(filter: unknown, pattern: string | undefined): boolean {
  if (filter === undefined) return true;
  if (pattern === undefined) return false;
  if (typeof filter === 'string') return matchesPattern(filter, pattern);
  return pattern.startsWith('{') && isDeepStrictEqual(filter, parseJson(pattern));
}
