import type { GwyhNode } from '../runtime/index.js';
import type { GlobalFlags } from './arguments.js';
import { Exit } from './exit.js';
import { print, printError, stdout } from './output.js';
import { join } from './visit.js';

/** Beyond this, lines are skipped: a slow reader must not fill the memory or slow the cluster. */
const MAX_UNWRITTEN_BYTES = 8 * 2 ** 20;

export interface StreamFlags extends GlobalFlags {
  readonly count?: number;
}

/** Takes a function, so that a line that is skipped is not formatted. */
type Show = (lineAt: (time: string) => string) => void;

/** Joins, and prints the lines that `listen` produces, until there were `--count` of them. */
export async function printStream(
  node: GwyhNode,
  flags: StreamFlags,
  subject: 'events' | 'invalidations',
  listen: (show: Show) => void,
): Promise<number> {
  let remaining = flags.count ?? Infinity;
  let skipped = 0;
  stdout.on('drain', () => {
    if (skipped > 0) printError(`Skipped ${skipped} ${subject} because the output was read too slowly.`);
    skipped = 0;
  });
  node.on('unready', () => node.isClosed || printError('Lost the connection to the cluster. Reconnecting.'));
  node.on('missed', ({ reason }) => printError(`Missed ${subject} (${reason}), so this output is incomplete.`));
  const done = new Promise<number>(resolve => {
    listen(lineAt => {
      if (remaining === 0) return;
      if (stdout.writableLength > MAX_UNWRITTEN_BYTES) {
        skipped++;
        return;
      }
      print(lineAt(new Date().toISOString()));
      remaining--;
      if (remaining === 0) resolve(Exit.ok);
    });
  });
  await join(node, flags);
  printError('Watching. Press Ctrl-C to stop.');
  return done;
}
