import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DemoRun } from '../../integration/e2e/fixtures/demo-run.js';

const NAMES = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak'];

describe('the demo', () => {
  it('fails when an event does not arrive, and names it', async () => {
    const wires = mkdtempSync(join(tmpdir(), 'gwyh-wires-'));
    onTestFinished(() => rmSync(wires, { recursive: true }));
    const cutWire = new URL('fixtures/cut-wire.mjs', import.meta.url).href;
    const run = new DemoRun(['--once'], {
      NODE_OPTIONS: `--import=${cutWire}`,
      CUT_WIRE_DIRECTORY: wires,
      GWYH_OFFLOAD: 'false',
    });
    await run.shows('Ready after');
    writeFileSync(join(wires, String(run.pidOf('oak'))), '');

    expect(await run.ended).toEqual({ code: 1, signal: null });
    // By the time of the last change the wire is cut for sure: it reaches nobody, nobody forgets the old product.
    expect(run.changes.at(-1)).toEqual({
      emitter: 'oak',
      cells: [...NAMES.slice(0, 5).map(() => 'lost'), '-'],
      served: '0 of 5',
    });
    expect(run.output).toContain('PROBLEM  oak -> ash: cache.invalidate of "table" did not arrive within 5000 ms');
    expect(run.output).toContain('PROBLEM  oak -> ash: cache.invalidate of "table" left the old product in the cache');
    expect(run.output).toContain('PROBLEM  oak -> ash: cache.invalidate of "table" left the old label in the cache');
    expect(run.output).toMatch(/\nFAILED\n$/);
    expect(run.remains).toEqual([]);
  });

  it('fails when it is ended before there is a verdict', async () => {
    const run = new DemoRun(['--once']);
    await run.shows('homie   zone');
    run.kill('SIGTERM');
    expect(await run.ended).toEqual({ code: 128 + 15, signal: null });
    expect(run.errors).toContain('Ended by SIGTERM before the round was complete.');
    expect(run.remains).toEqual([]);
  });

  it('takes its homies along when it is killed', async () => {
    const run = new DemoRun([]);
    await run.shows('Ready after');
    run.kill('SIGKILL');
    await run.ended;
    await expect.poll(() => run.remains.filter(rest => rest.startsWith('homie')), { timeout: 30_000 }).toEqual([]);
  });
});
