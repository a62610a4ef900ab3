import { describe, expect, it } from 'vitest';
import { deliveriesOf, poissonSchedule } from '../members/schedule.js';
import type { Role } from '../members/setup.js';
import type { RowResult } from '../services/result.js';
import { serviceCells } from '../services/services-table.js';
import { judgeRow } from '../services/targets.js';

const EVENTS = [0, 1].map(id => ({ id, emitter: 0, dueMs: id }));
const emitter: Role = { service: 'orders', emits: 'created' };
const listener: Role = { service: 'mail', handles: 'created' };

/** The latency of an event at a member is 10 times the member plus the event's id. */
function arrivalsOf(...idsByMember: number[][]) {
  return new Map(idsByMember.map((ids, member) => [member, ids.map(id => ({ id, latencyMs: 10 * member + id }))]));
}

describe('the deliveries of a schedule', () => {
  it('count an event as lost at each listener that lacks it, despite duplicates', () => {
    const roles = [emitter, listener, listener, { service: 'other', handles: 'deleted' }];
    expect(deliveriesOf(EVENTS, roles, arrivalsOf([], [0, 0], [1], []))).toEqual({ latenciesMs: [10, 21], lost: 2 });
  });

  it('expect an event once in a queue group', () => {
    const worker = { ...listener, queue: 'mailers' };
    expect(deliveriesOf(EVENTS, [emitter, worker, worker], arrivalsOf([], [], [1]))).toEqual({
      latenciesMs: [21],
      lost: 1,
    });
  });

  it("leave out an emitter's own handler and events of other periods", () => {
    const roles = [{ ...emitter, ...listener }, listener];
    expect(deliveriesOf(EVENTS, roles, arrivalsOf([0], [0, 1, 2]))).toEqual({ latenciesMs: [10, 11], lost: 0 });
  });
});

it('a Poisson schedule has the given rate for each member that emits', () => {
  const events = poissonSchedule([listener, emitter], 1_000, 20);
  expect(events.every(event => event.emitter === 1 && event.dueMs < 20_000)).toBe(true);
  // Seven standard deviations.
  expect(Math.abs(events.length - 20_000)).toBeLessThan(1_000);
});

const run = (gwyh: number, nats: number, lost = 0) => ({
  gwyh: { cpuMs: gwyh, lost, warnings: 0 },
  nats: { cpuMs: nats, lost: 0, warnings: 0 },
});

describe('a row of the services benchmark', () => {
  const row: RowResult = { name: 'plain', title: 'Plain', runs: [run(3, 1), run(4, 4, 1), run(20, 2)] };

  it('takes ratios run by run', () => {
    expect(serviceCells(row).map(cells => cells[2])).toEqual(['4 (3 to 20)', '2 (1 to 4)', '3 (1 to 10)']);
  });

  it('is judged by the median ratio and the worst loss', () => {
    expect(judgeRow(row).filter(({ isMet }) => !isMet)).toMatchObject([
      { measured: 3, limit: 1.2 },
      { target: 'lost' },
    ]);
  });
});
