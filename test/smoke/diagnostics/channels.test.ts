import { createHash } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, expect, it, onTestFinished } from 'vitest';
import { checkedRows, code } from '../../repository/docs/markdown-tables.js';
import { startPair } from '../../support/nodes/cache-cluster.js';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';

const ROWS = checkedRows('internals/architecture.md', 'channels');

function subscribeToAll(listener) {
  const names = ROWS.map(([name]) => code(name));
  for (const name of names) subscribe(name, listener);
  onTestFinished(() => names.forEach(name => unsubscribe(name, listener)));
}

/** Returns a function that lists what a node has published on a channel. The reference must name each field. */
function watch() {
  const messages = [];
  subscribeToAll((message, name) => messages.push({ name, message }));
  function published(name, { node }) {
    const found = messages.filter(each => each.name === name && each.message.node === node.id);
    const documented = `\`time\` \`node\` \`address\` ${ROWS.find(row => code(row[0]) === name).join()}`;
    const fields = found.flatMap(({ message }) => Object.keys(message));
    expect(fields.filter(field => !documented.includes(`\`${field}\``))).toEqual([]);
    return found.map(({ message }) => message);
  }
  return { messages, published };
}

async function start(size, conditions = {}, options = {}) {
  const deployment = createDeployment(1, conditions, options);
  const instances = await startInstances(deployment, size);
  await deployment.pass(3_000);
  async function emit(count, pauseMs = 50) {
    for (let i = 0; i < count; i++) {
      emitEvents(deployment, instances[0]);
      await deployment.pass(pauseMs);
    }
  }
  return { deployment, network: deployment.network, instances, emitter: instances[0], listener: instances[1], emit };
}

const statesOf = messages => messages.map(({ state }) => state);

it('nothing is published for events that arrive normally, directly or by gossip', async () => {
  const { emitter, listener, emit } = await start(6);
  const { messages } = watch();
  for (let round = 0; round < 5; round++) {
    await emit(5, 1);
    const stopGossip = alwaysGossip(emitter.node);
    await emit(5, 1);
    stopGossip();
  }
  await emit(5, 1_000);
  expect([listener.handled.length, messages]).toEqual([55, []]);
});

it('a crashed member becomes silent, suspect and down, and a closed one has left', async () => {
  const { deployment, instances, emitter, listener, emit } = await start(3);
  const { published } = watch();
  listener.crash();
  await emit(20, 1_000);
  instances[2].close();
  await deployment.pass(3_000);
  expect(statesOf(published('gwyh:member', emitter))).toEqual(['suspect', 'down', 'left']);
  expect(published('gwyh:path', emitter)).toEqual([
    {
      time: expect.any(Number),
      node: emitter.node.id,
      member: listener.node.id,
      address: `${listener.host}:6969`,
      state: 'silent',
    },
  ]);
});

it('the route leaves a cut path for a relay, and returns', async () => {
  const { deployment, network, instances, emitter, listener, emit } = await start(3);
  const { published } = watch();
  deployment.cut(emitter, listener);
  await emit(150, 100);
  network.heal();
  await emit(50, 100);
  expect(published('gwyh:route', emitter)).toMatchObject([
    { state: 'relay', via: instances[2].node.id },
    { state: 'direct' },
  ]);
  expect(statesOf(published('gwyh:path', emitter))).toEqual(['cut', 'responsive']);
});

it('both ends publish a loss that the stream repairs by itself', async () => {
  const { network, emitter, listener, emit } = await start(2);
  const { published } = watch();
  network.block(emitter.endpoint, listener.endpoint);
  await emit(1, 1);
  network.heal();
  await emit(3);
  expect(listener.handled).toHaveLength(4);
  expect(published('gwyh:loss', emitter)).toMatchObject([{ member: listener.node.id, direction: 'outbound' }]);
  expect(published('gwyh:loss', listener)).toMatchObject([{ member: emitter.node.id, direction: 'inbound' }]);
});

describe('a gap in gossiped events', () => {
  it.each([
    ['closes when they are retransmitted', 100, { state: 'closed' }],
    ['is given up when no member has them any more', 2_500, { state: 'given_up', reason: 'lost' }],
  ])('%s', async (_title, outageMs, end) => {
    const { deployment, network, emitter, listener, emit } = await start(2, {}, { repairCache: { maxAgeMs: 1_000 } });
    alwaysGossip(emitter.node);
    await emit(1);
    const { published } = watch();
    network.block(emitter.endpoint, listener.endpoint);
    await emit(1, outageMs);
    network.heal();
    await emit(1);
    await deployment.pass(10_000);
    const gap = { member: emitter.node.id, delivery: 'gossip' };
    expect(published('gwyh:gap', listener)).toMatchObject([
      { ...gap, state: 'open' },
      { ...gap, ...end },
    ]);
  });
});

describe('a gap in direct events', () => {
  it('is not published if gossip has overtaken them by a few milliseconds', async () => {
    const { emitter, listener, emit } = await start(4, { jitterMs: 2 });
    const { published } = watch();
    for (let round = 0; round < 20; round++) {
      await emit(1, 0);
      const stopGossip = alwaysGossip(emitter.node);
      await emit(1, 100);
      stopGossip();
    }
    expect([listener.handled.length, published('gwyh:gap', listener)]).toEqual([40, []]);
  });

  it.each([
    ['closes when they arrive', false, { state: 'closed' }],
    ['is given up when their emitter has crashed', true, { state: 'given_up' }],
  ])('%s', async (_title, crashes, end) => {
    const { deployment, network, instances, emitter, listener, emit } = await start(3);
    await emit(1, 1_000);
    const { published } = watch();
    for (const { endpoint } of instances.slice(1)) network.block(emitter.endpoint, endpoint);
    await emit(1, 1);
    network.heal();
    // The gossiped event names the direct one before it.
    alwaysGossip(emitter.node);
    await emit(1, 3);
    if (crashes) emitter.crash();
    deployment.isolate(emitter.node);
    await deployment.pass(200);
    network.heal();
    await deployment.pass(20_000);
    const gap = { member: emitter.node.id, delivery: 'direct' };
    expect(published('gwyh:gap', listener)).toMatchObject([
      { ...gap, state: 'open' },
      { ...gap, ...end },
    ]);
  });
});

it('a freeze raises the pressure for a while, and flushes the cache', async () => {
  const { deployment, instances, a } = await startPair();
  await a.wrap('k', () => 1);
  const { published } = watch();
  instances[0].freeze(6_000);
  await deployment.pass(30_000);
  await a.wrap('k', () => 2);
  const [first, ...later] = published('gwyh:pressure', instances[0]);
  expect([first.level, first.lagMs > 4_000, later.at(-1).level]).toEqual(['stalled', true, 'none']);
  expect(published('gwyh:flush', instances[0])).toMatchObject([{ cache: 'GwyhCache', reason: 'freeze', entries: 1 }]);
});

async function digestOfLossyRun() {
  const { network, emit } = await start(3, { loss: 0.2 });
  const hash = createHash('sha256');
  network.onDatagram = (_from, _to, datagram) => void hash.update(`${network.now()}`).update(datagram);
  await emit(50);
  await new Promise(resolve => setImmediate(resolve));
  return hash.digest('hex');
}

it('a subscriber that changes its message and throws changes no datagram', async () => {
  const unwatched = await digestOfLossyRun();

  // Node.js reports the error of any channel's subscriber as an uncaught exception.
  const errors = [];
  process.setUncaughtExceptionCaptureCallback(error => errors.push(error.message));
  onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
  subscribeToAll(message => {
    for (const field of Object.keys(message)) delete message[field];
    throw new Error('broken');
  });
  expect(await digestOfLossyRun()).toBe(unwatched);
  expect(new Set(errors)).toEqual(new Set(['broken']));
});
