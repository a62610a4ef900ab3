import { describe, expect, it } from 'vitest';
import { DemoRun } from './fixtures/demo-run.js';

const NAMES = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak'];

/** Six processes start; where an event is lost, each change waits for it. */
const TIMEOUT = 180_000;

/** Something of the table, long before the round is over. */
const FIRST_CHANGE = '\nash: chair';

describe('the demo, one round', { timeout: TIMEOUT }, () => {
  it('reaches everyone from everyone, exactly once', async () => {
    const run = new DemoRun(['--once']);
    expect(await run.ended).toEqual({ code: 0, signal: null });

    expect(run.nodes.map(({ name }) => name)).toEqual(NAMES);
    expect(new Set(run.nodes.map(({ zone }) => zone)).size).toBe(3);
    expect(run.changes.map(({ emitter }) => emitter)).toEqual(NAMES);
    for (const { emitter, cells, served } of run.changes) {
      expect(cells.indexOf('-')).toBe(NAMES.indexOf(emitter));
      expect(cells.filter(cell => /^\d+\.\d\d$/.test(cell))).toHaveLength(5);
      expect(served).toBe('5 of 5');
    }
    expect(run.output).toContain('30 of 30 events arrived exactly once.');
    expect(run.output).toContain('30 of 30 caches served the old product before the event and the new one after it.');
    expect(run.output).toMatch(/\nOK\n$/);
    expect(run.errors).toBe('');
    expect(run.remains).toEqual([]);
  });

  it('fails when a homie dies, and names it', async () => {
    const run = new DemoRun(['--once']);
    await run.shows(FIRST_CHANGE);
    process.kill(run.pidOf('oak'), 'SIGKILL');
    expect(await run.ended).toEqual({ code: 1, signal: null });
    expect(run.errors).toContain('Homie oak died (SIGKILL).');
    expect(run.errors).toMatch(/\nFAILED\n$/);
    expect(run.remains).toEqual([]);
  });
});

describe('the demo, endless', { timeout: TIMEOUT }, () => {
  it('goes on until SIGINT, also when a homie dies, and leaves nothing behind', async () => {
    const run = new DemoRun([]);
    await run.shows(FIRST_CHANGE);
    process.kill(run.pidOf('oak'), 'SIGKILL');
    await run.shows('Homie oak died (SIGKILL).');
    await run.shows('4 of 4');
    run.kill('SIGINT');
    expect(await run.ended).toEqual({ code: 0, signal: null });
    expect(run.output).toMatch(/\nBye\.\n$/);
    expect(run.remains).toEqual([]);
  });
});
