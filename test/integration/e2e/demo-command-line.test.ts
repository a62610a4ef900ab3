import { describe, expect, it } from 'vitest';
import { DemoRun } from './fixtures/demo-run.js';

describe('the command line of the demo', () => {
  it.each(['--onec', '--once=yes', 'once'])('refuses %s', async flag => {
    const run = new DemoRun([flag]);
    expect(await run.ended).toEqual({ code: 2, signal: null });
    expect(run.errors).toContain(`Unknown flag "${flag}". There are --once and --help.`);
    expect(run.remains).toEqual([]);
  });

  it('explains itself', async () => {
    const run = new DemoRun(['--help']);
    expect(await run.ended).toEqual({ code: 0, signal: null });
    expect(run.output).toContain('--once');
    expect(run.remains).toEqual([]);
  });
});
