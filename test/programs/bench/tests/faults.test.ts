import { describe, expect, it } from 'vitest';
import { OpenLoop } from '../faults/open-loop.js';
import type { RowResult } from '../faults/result.js';
import { openRunRecorder, RunLog } from '../faults/run-log.js';
import { judgeRow } from '../faults/targets.js';

type Run = [nats: number, gwyh: number, idempotent: number, ranTwice?: number];

const outcomeOf = (failed: number, ranTwice = 0) => ({ total: 1_000, failed, p99Ms: 52.4, errors: {}, ranTwice });

function rowOf(kind: RowResult['kind'], ...runs: Run[]): RowResult {
  return {
    name: 'row',
    title: 'Row',
    kind,
    runs: runs.map(([nats, gwyh, idempotent, ranTwice]) => ({
      nats: outcomeOf(nats),
      gwyh: outcomeOf(gwyh, ranTwice),
      idempotent: outcomeOf(idempotent),
    })),
  };
}

function missed(kind: RowResult['kind'], ...runs: Run[]): string[] {
  return judgeRow(rowOf(kind, ...runs)).flatMap(({ target, isMet }) => (isMet ? [] : [target]));
}

describe('the targets of the faults benchmark', () => {
  it('allow 3 more failures than NATS in the median', () => {
    expect(missed(undefined, [2, 5, 5], [2, 90, 0], [2, 0, 0])).toEqual([]);
    expect(missed(undefined, [2, 6, 5])).toEqual(['gwyh: at most 3 more failures than NATS']);
  });

  it('allow a fifth of the failures of NATS with a degraded replica', () => {
    expect(missed('degraded', [400, 80, 81])).toEqual(['gwyh, idempotent: at most a fifth of the failures of NATS']);
  });

  it('allow no idempotent failure after a kill in any run', () => {
    expect(missed('kill', [2, 2, 0], [2, 2, 0], [2, 2, 1])).toEqual(['gwyh, idempotent: no failure after a kill']);
  });

  it('allow no repeated request in any run', () => {
    expect(missed(undefined, [0, 0, 0], [0, 0, 0], [0, 0, 0, 1])).toEqual(['gwyh: no request runs twice']);
  });
});

describe('an open loop', () => {
  it('sends without waiting for replies, and counts failures by error', async () => {
    let answerFirst: (value: unknown) => void;
    const load = new OpenLoop(1_000, async id => {
      if (id === 0) await new Promise(resolve => (answerFirst = resolve));
      if (id === 9) answerFirst(undefined);
      if (id % 5 === 1) throw new RangeError();
    });
    expect(await load.finish(10)).toMatchObject({ total: 10, failed: 2, errors: { RangeError: 2 } });
  });
});

describe.runIf(process.platform === 'linux')('a run log', () => {
  it('counts requests that ran again, on the same replica or another', () => {
    const log = new RunLog();
    const [first, second] = [openRunRecorder(log.path), openRunRecorder(log.path)];
    for (const id of [0, 1, 1, 1, 2]) first(id);
    for (const id of [2, 12]) second(id);
    expect(log.countRepeated()).toBe(2);
    log.close();
  });
});
