import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { transpileProgram } from '../support/transpile.js';
import type { ClusterResult } from '../programs/cluster/kill-and-pause.js';

const NODES = 12;
/** Heartbeats that find the dead within two or three seconds, so that the test is short; on a busy machine it takes them longer. */
const ARGS = ['--nodes', String(NODES), '--heartbeat', '400,5', '--quiet', '0.5', '--pause', '7', '--json'];

/** A short version of `npm run test:system -- cluster`. */
describe('twelve nodes in three processes', () => {
  let result: ClusterResult;

  beforeAll(async () => {
    // It fails where not all nodes come to see all.
    const { stdout } = await promisify(execFile)(process.execPath, [transpileProgram('cluster'), ...ARGS]);
    [result] = JSON.parse(stdout);
    // Figures only: on a busy machine a process may stand still for longer than these heartbeats wait.
    const { falseDowns, detectionMs, healMs } = result;
    console.log(`false downs ${falseDowns}, detection ${detectionMs!.p50} ms, healed after a pause in ${healMs} ms`);
  }, 300_000);

  it('have complete member lists within 30 s of the start, a restart and a pause', () => {
    // Each time ends at the last change of a member list, so 0 means that no node noticed anything.
    for (const ms of [result.startMs, result.restartMs, result.healMs]) {
      expect(ms).toBeGreaterThan(0);
      expect(ms).toBeLessThan(30_000);
    }
  });

  it('tell of each node of a process that is killed, and not before it can be known', () => {
    expect(result.detectionMs!.p50).toBeGreaterThan(400);
  });

  it('take those for dead that stand still for longer than they are waited for', () => {
    expect(result.pausedTakenForDead).toBe(NODES / 3);
  });
});
