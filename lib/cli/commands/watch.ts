import { isDeepStrictEqual } from 'node:util';
import { type BroadcastMeta, decodeEvent, GWYH_VISITOR, matchesPattern } from '../../index.js';
import type { GlobalFlags } from '../arguments.js';
import { Exit } from '../exit.js';
import { print, printError, shortId, stdout, toJson } from '../output.js';
import { join, LASTING, visit } from '../visit.js';

/** Beyond this, events are skipped: a slow reader must not fill the memory or slow the cluster. */
const MAX_UNWRITTEN_BYTES = 8 * 2 ** 20;

interface WatchFlags extends GlobalFlags {
  readonly zone?: string;
  readonly count?: number;
}

export function watch(filter: unknown, flags: WatchFlags): Promise<number> {
  const place = flags.zone === undefined ? {} : { zone: flags.zone, tags: { [GWYH_VISITOR]: 'watch' } };
  return visit(flags, { ...LASTING, ...place }, async node => {
    let remaining = flags.count ?? Infinity;
    let skipped = 0;
    stdout.on('drain', () => {
      if (skipped > 0) printError(`Skipped ${skipped} events because the output was read too slowly.`);
      skipped = 0;
    });
    node.on('unready', () => node.isClosed || printError('Lost the connection to the cluster. Reconnecting.'));
    node.on('missed', ({ reason }) => printError(`Missed events (${reason}), so this output is incomplete.`));
    const done = new Promise<number>(resolve => {
      const show = ({ payload, origin, hops }: BroadcastMeta & { payload: Uint8Array }): void => {
        const { pattern, data, metadata: headers } = decode(payload);
        if (remaining === 0 || !matches(filter, pattern)) return;
        if (stdout.writableLength > MAX_UNWRITTEN_BYTES) {
          skipped++;
          return;
        }
        const time = new Date().toISOString();
        if (flags.json) print(toJson({ time, origin, hops, pattern, data, headers }));
        else print([time, shortId(origin.id), origin.zone ?? '-', pattern ?? '(bytes)', toJson(data)].join('  '));
        remaining--;
        if (remaining === 0) resolve(Exit.ok);
      };
      if (typeof filter !== 'string') return void node.onBroadcast((payload, meta) => show({ ...meta, payload }));
      // Emitters then send nothing else, which matters on a slow link.
      node.announceInterest(show, { names: [], wildcards: [filter] });
      node.onBroadcastEvent(show);
    });
    await join(node, flags);
    printError('Watching. Press Ctrl-C to stop.');
    return done;
  });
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
  try {
    return pattern.startsWith('{') && isDeepStrictEqual(filter, JSON.parse(pattern));
  } catch {
    return false;
  }
}
