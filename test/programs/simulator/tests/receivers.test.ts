import { describe, expect, it } from 'vitest';
import { Receivers } from '../compare/generated/receivers.js';
import { Deliveries } from '../nodes/deliveries.js';

const PLAN = {
  cluster: { listeners: 2 },
  network: { loss: 0, reordering: 0, jitterMs: 0 },
  calls: { kinds: ['plain', 'group', 'request'], patterns: 2, keys: 0 },
  handlers: { slowListeners: 0 },
};
const RETRIES = { failures: { attempts: 3 } };
const PARTITION = { partition: { atMs: 0, forMs: 1 } };

const event = (id, rest) => ({ id, pattern: 'plain.0', ...rest });
const job = (id, rest) => ({ id, pattern: 'group.0', isJob: true, ...rest });
const request = id => ({ id, pattern: 'request.0' });
const times = (length, start) => Array.from({ length }, () => start);

/** Starts a handler for each entry. The ids give the order in which the messages were sent. */
async function figuresAfter(starts, changes) {
  const cluster = { now: 0, instances: [], sleep: async () => {} };
  const deliveries = { prompt: new Deliveries(cluster), jobs: new Deliveries(cluster) };
  const receivers = new Receivers(cluster, { ...PLAN, ...changes }, deliveries);
  for (const start of starts) {
    receivers.expect(start, { senderHost: 9, sequence: start.id, failingRuns: 0, ...start });
    const { handle } = receivers.handlers().find(({ pattern }) => pattern === start.pattern);
    const handling = handle(start, { host: start.host ?? 0 });
    await (start.failingRuns ? Promise.allSettled([handling]) : handling);
  }
  return receivers.figures();
}

describe('Receivers', () => {
  it.each([
    [1, 'an event that starts twice', times(2, event(1)), {}],
    [0, 'an event at two listeners', [event(1), event(1, { host: 1 })], {}],
    [1, 'a request that starts twice', times(2, request(1)), {}],
    [1, 'a job at two workers, even in a partition', [job(1), job(1, { host: 1 })], PARTITION],
    [0, 'the retry of a failed job', times(2, job(1, { failingRuns: 1 })), RETRIES],
    [1, 'a retry after a success', times(3, job(1, { failingRuns: 1 })), RETRIES],
    [1, 'a run beyond the attempts', times(4, job(1, { failingRuns: 3 })), RETRIES],
  ])('counts %i duplicates for %s', async (duplicates, _, starts, changes) => {
    expect(await figuresAfter(starts, changes)).toMatchObject({ duplicates });
  });

  it('counts only a rerun for a job with attempts whose worker may be cut off', async () => {
    expect(await figuresAfter(times(2, job(1)), { ...RETRIES, ...PARTITION })).toMatchObject({
      duplicates: 0,
      reruns: 1,
    });
  });

  it.each([
    [0, 'a gap', [event(1), event(3)], {}],
    [1, 'two patterns of a sender', [event(2), event(1, { pattern: 'plain.1' })], {}],
    [
      0,
      'two patterns with concurrency',
      [event(2), event(1, { pattern: 'plain.1' })],
      { handlers: { concurrency: 1 } },
    ],
    [0, 'two senders', [event(2), event(1, { senderHost: 8 })], {}],
    [1, 'a key at two workers', [job(2, { key: 0 }), job(1, { key: 0, host: 1 })], {}],
    [0, 'a key at a worker that is cut off', [job(2, { key: 0 }), job(1, { key: 0, host: 1 })], PARTITION],
    [0, 'two keys', [job(2, { key: 0 }), job(1, { key: 1 })], {}],
    [0, 'an event and a job', [event(2), job(1)], {}],
    [1, 'an event and a job for one service', [event(2), job(1)], { calls: { ...PLAN.calls, confirms: true } }],
  ])('counts %i swaps for %s', async (swaps, _, starts, changes) => {
    expect(await figuresAfter(starts, changes)).toMatchObject({ swaps });
  });
});
