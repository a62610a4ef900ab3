import { expect, it } from 'vitest';
import { bytes, NodeCluster, record } from '../../../support/nodes/node-cluster.js';

const CHUNK = bytes('x'.repeat(60_000));

const stateOf = promise => Promise.race([promise, Promise.resolve('pending')]);

async function start(handler, options = {}) {
  const cluster = new NodeCluster();
  const [caller, server] = await cluster.add([options, options], (node, i) => i === 1 && node.serve('job', handler));
  return { cluster, caller, server };
}

it('drained() resolves at once while a stream has room, and after its end', async () => {
  let request;
  const { cluster, caller } = await start(incoming => void (request = incoming));
  record(caller, 'job');
  await cluster.pass(100);
  expect(await stateOf(request.drained())).toBeUndefined();
  request.end();
  expect(await stateOf(request.drained())).toBeUndefined();
});

it.each([
  ['reads to the end', false, ['complete']],
  ['cancels', true, []],
])('a stream that awaits drained() is paused, and goes on if its caller %s', async (_title, cancels, ends) => {
  const state = { pauses: 0, hasEnded: false };
  const { cluster, caller } = await start(async request => {
    for (let i = 0; i < 12 && !request.isCancelled; i++) {
      if (request.write(CHUNK)) continue;
      state.pauses++;
      if (cancels) stream.cancel();
      await request.drained();
    }
    request.end();
    state.hasEnded = true;
  });
  const stream = record(caller, 'job');
  await cluster.pass(1_000);
  expect(state.pauses).toBeGreaterThan(0);
  expect([state.hasEnded, stream.ends, stream.replies.length]).toEqual([true, ends, cancels ? 0 : 12]);
});

it('handlers with large replies wait for room in the send queue, and no reply is lost', async () => {
  const options = { maxSendQueueBytes: 2 ** 22, maxMessageBytes: 2 ** 16 };
  let mostQueued = 0;
  const { cluster, caller, server } = await start(() => {
    mostQueued = Math.max(mostQueued, server.metrics().unicastQueueBytes);
    return CHUNK;
  }, options);
  const all = await cluster.outcome(Promise.all(Array.from({ length: 45 }, () => caller.request('job', bytes()))));
  expect(all.map(({ payload }) => payload.length)).toEqual(Array(45).fill(CHUNK.length));
  // One caller gets half of the queue.
  expect(mostQueued).toBeLessThan(options.maxSendQueueBytes / 2);
});

it('a request is sent at once while one of another name waits for a member', async () => {
  const { cluster, caller, server } = await start(() => bytes());
  await cluster.outcome(caller.request('job', bytes()));
  for (const name of ['absent', 'job']) record(caller, name);
  expect(caller.statistics().patterns.filter(({ direction }) => direction === 'sent')).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ pattern: 'absent', open: 0, backlog: 1 }),
      expect.objectContaining({ pattern: 'job', to: server.instance.service, open: 1, backlog: 0 }),
    ]),
  );
});
