import { decodeMulti } from '@msgpack/msgpack';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { OBSERVING } from '../../../lib/cli/visit.js';
import { FrameDispatch } from '../../../lib/engine/frame-dispatch.js';
import { Frame } from '../../../lib/engine/wire/frame.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

afterEach(() => vi.restoreAllMocks());

function createCluster(seed, isGossipOnly = false) {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  const shared = { keys: `hex:${'ab'.repeat(32)}`, peers: '10.0.0.1', tags: { role: 'api' } };
  const alarms = [];
  async function start(options = {}) {
    const node = cluster.create({ ...shared, ...options });
    if (isGossipOnly) announceNoInterest(node);
    else if (!options.observer) node.onBroadcast(() => {});
    for (const event of ['suspect', 'missed']) node.on(event, () => alarms.push(event));
    await node.start();
    return node;
  }
  const startMany = (length, options) => Promise.all(Array.from({ length }, () => start(options)));
  /** Each node sends 20 small messages and a large one. */
  async function burst(nodes) {
    for (const node of nodes) for (let i = 0; i <= 20; i++) void node.broadcast(new Uint8Array(i < 20 ? 100 : 30_000));
    await network.run(3_000);
  }
  return { network, alarms, start, startMany, burst };
}

const BROADCAST_FRAMES = [
  'segment',
  'continuation',
  'batch',
  'ihave',
  'nack',
  'forwardingMode',
  'offer',
  'backfillRequest',
  'backfillReply',
  'positions',
  'positionsAck',
  'poll',
  'progress',
  'marker',
  'transitRequest',
];

/** The types of the frames that observers receive from now on. */
function recordFramesToObservers() {
  const types = new Set();
  const { read } = FrameDispatch.prototype;
  vi.spyOn(FrameDispatch.prototype, 'read').mockImplementation(function (peer, from, plaintext, ...rest) {
    if (this.context.options.isObserver) for (const frame of decodeMulti(plaintext)) types.add(frame[0]);
    return read.call(this, peer, from, plaintext, ...rest);
  });
  return types;
}

const delivered = nodes => nodes.map(node => node.metrics().broadcastsDelivered);

describe.each([1, 2, 3, 4, 5].flatMap(seed => ['gossip', 'unicast'].map(way => [way, seed])))(
  'an observer of events by %s (seed %i)',
  (way, seed) => {
    const isGossipOnly = way === 'gossip';

    it.each([1, 5])('is sent no broadcast frame, and the others get everything (%i feeds)', async subscriptions => {
      const received = recordFramesToObservers();
      const { network, alarms, startMany, burst } = createCluster(seed, isGossipOnly);
      const nodes = await startMany(5, { subscriptions });
      await network.run(6_000);
      const observers = await startMany(3, OBSERVING);
      await burst(nodes);
      await burst(nodes);
      expect(delivered(nodes)).toEqual(Array(5).fill(2 * 84));
      expect([...nodes, ...observers].map(node => node.isReady)).toEqual(Array(8).fill(true));
      expect(observers[0].members().map(({ tags }) => tags.role)).toEqual(Array(7).fill('api'));

      const inspector = new GwyhInspector(observers[0]);
      const probe = inspector.probe(nodes[0].id);
      await network.run(500);
      const status = inspector.status(nodes[4].id);
      await network.run(500);
      expect((await status).probes).toMatchObject([{ id: await probe }]);

      for (const observer of observers) void observer.close();
      await network.run(10_000);
      expect(nodes.map(node => node.members().length)).toEqual(Array(5).fill(4));
      expect(received).toContain(Frame.heartbeat);
      expect(BROADCAST_FRAMES.filter(name => received.has(Frame[name]))).toEqual([]);
      expect(alarms).toEqual([]);
    });

    it('is declared down when cut off, and nobody misses events', async () => {
      const { network, alarms, start, startMany, burst } = createCluster(seed, isGossipOnly);
      const nodes = await startMany(3, {});
      const observer = await start(OBSERVING);
      await network.run(6_000);
      for (const node of nodes) network.block(observer.address, node.address);
      await burst(nodes);
      await network.run(20_000);
      expect(nodes.map(node => node.members().length)).toEqual([2, 2, 2]);
      expect(delivered(nodes)).toEqual([42, 42, 42]);
      expect(alarms).not.toContain('missed');
    });
  },
);

it('does not take the held events of a lone node, or delay its close()', async () => {
  const { network, start } = createCluster(1);
  const node = await start();
  await node.broadcast(Uint8Array.of(1));
  const observer = await start(OBSERVING);
  await network.run(7_000);
  expect([node.isReady, observer.isReady]).toEqual([false, true]);
  expect(observer.members()).toMatchObject([{ tags: { role: 'api' } }]);
  const status = new GwyhInspector(observer).status(node.id);
  await network.run(500);
  expect((await status).metrics).toMatchObject({ broadcastsHeld: 1, broadcastsUnconfirmed: 1 });
  await expect(observer.broadcast(Uint8Array.of(1))).rejects.toThrow('an observer cannot broadcast');
  let isClosed = false;
  void node.close().then(() => (isClosed = true));
  await network.run(500);
  expect(isClosed).toBe(true);
});
