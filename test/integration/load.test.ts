import { spawnSync } from 'node:child_process';
import { beforeAll, describe, expect, it } from 'vitest';
import { transpileProgram } from '../support/transpile.js';
import type { Figure } from '../programs/load/limit.js';

const LOOPS = ['--processes', '3', '--awaited', '2', '--unawaited', '1', '--bytes', '20000'];
/** Less than the 500 events that a process emits at once without awaiting them. */
const env = { ...process.env, GWYH_MAX_SEND_QUEUE_BYTES: '8000000' };
const LARGE = ['--large-processes', '3', '--senders', '2', '--large-bytes', '2000000'];

/** A short version of `npm run test:system -- load`, without its limits on time and memory. */
describe('processes that emit as fast as they can', () => {
  let figures: Figure[];

  beforeAll(() => {
    const args = [transpileProgram('load'), '--only', 'loops,large', ...LOOPS, ...LARGE, '--json'];
    // A status of 1 says that a limit was missed, which on a busy machine may be one of time.
    const { stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8', timeout: 200_000 });
    if (stdout === '') throw new Error(stderr);
    figures = JSON.parse(stdout) as Figure[];
  }, 240_000);

  const valueOf = (name: string) => figures.find(figure => figure.name === name)!.value;

  it('lose nothing when they await each emit', () => {
    expect(valueOf('awaited: deliveries')).toBeGreaterThan(100);
    expect(valueOf('awaited: not handled')).toBe(0);
    expect(valueOf('awaited: handled twice')).toBe(0);
  });

  it('get GwyhQueueFullError when they await no emit, and every loss is counted', () => {
    expect(valueOf('unawaited: accepted')).toBeGreaterThan(100);
    expect(valueOf('unawaited: refused with GwyhQueueFullError')).toBeGreaterThan(0);
    expect(valueOf('unawaited: failed otherwise')).toBe(0);
    expect(valueOf('unawaited: not handled and not counted')).toBe(0);
  });

  it('get large messages from several of them at once as they were sent', () => {
    expect(valueOf('large: processes that got anything but all of them')).toBe(0);
  });
});
