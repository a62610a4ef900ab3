import { describe, expect, it, vi } from 'vitest';
import { Reminders } from '../../../lib/runtime/delivery/direct/reminders.js';
import { Kind } from '../../../lib/runtime/messaging/messages.js';
import { announceDelay, assumeSevereShortage } from '../../support/nodes/announce-delay.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

/** Four listeners, of which the swamped ones announce a delay. */
async function start({ swamped = [0, 1, 2, 3], seconds = 2, isSevere = false }) {
  const cluster = new NodeCluster(1);
  const received = [0, 0, 0, 0];
  const nodes = await cluster.add(4, (node, index) => node.onBroadcast(() => received[index]++));
  await cluster.outcome(nodes[0].broadcast(bytes()));
  await cluster.pass(4_000);
  received.fill(0);
  for (const index of swamped) announceDelay(nodes[index], seconds);
  await cluster.pass(2_000);
  if (isSevere) for (const index of swamped) assumeSevereShortage(nodes[index]);
  const gossipedBefore = nodes[0].running.engine.lastSequence;
  const gossiped = () => nodes[0].running.engine.lastSequence - gossipedBefore;

  async function pass(count, eachSecond = () => {}) {
    for (let i = 0; i < count; i++) {
      eachSecond();
      await cluster.pass(1_000, 250);
    }
  }
  const emitFor = count => pass(count, () => void nodes[0].broadcast(bytes()));
  return { cluster, instances: cluster.instances, received, gossiped, pass, emitFor };
}

it.each([
  { swamped: [3], isSevere: true, isPrompt: true },
  { swamped: [0, 3], isSevere: false, isPrompt: true },
  { swamped: [0, 3], isSevere: true, isPrompt: false },
])('a relay is found 10 s later if both ends are in a severe shortage: %j', async ({ isPrompt, ...shortage }) => {
  const { cluster, instances, received, emitFor } = await start(shortage);
  // The listener's announcements still arrive.
  cluster.network.block(instances[0].endpoint, instances[3].endpoint);
  await emitFor(1);
  await cluster.pass(9_000);
  expect(received[3] === 1).toBe(isPrompt);
  await cluster.pass(8_000);
  expect(received[3]).toBe(1);
});

it.each([
  { swamped: [1, 3], isSevere: true, isPrompt: true },
  { swamped: [0, 1, 3], isSevere: false, isPrompt: true },
  { swamped: [0, 1, 3], isSevere: true, isPrompt: false },
])(
  'a silent stream is given up 10 s later if both ends are in a severe shortage: %j',
  async ({ isPrompt, ...shortage }) => {
    const { cluster, instances, emitFor } = await start(shortage);
    const { engine, messaging } = instances[0].node.running;
    vi.spyOn(engine.unicast.relays, 'send').mockImplementation(() => {});
    // The announcement would expire behind the cut.
    vi.spyOn(engine.context.pressure, 'announcedMs').mockReturnValue(2_000);
    const abandon = vi.spyOn(messaging, 'abandon');
    cluster.cut(instances[0], instances[3]);
    await emitFor(1);
    await cluster.pass(27_000);
    expect(abandon.mock.calls.length > 0).toBe(isPrompt);
    await cluster.pass(10_000);
    expect(abandon).toHaveBeenCalled();
  },
);

describe.each([{ isSevere: false }, { isSevere: true }])('in a shared shortage: %j', ({ isSevere }) => {
  it('an event waits for the ack of the one before it only if it is severe', async () => {
    const { cluster, instances, received } = await start({ isSevere });
    const [emitter, , , listener] = instances;
    cluster.network.block(listener.endpoint, emitter.endpoint);
    for (let i = 0; i < 3; i++) {
      void emitter.node.broadcast(bytes());
      await cluster.pass(20, 20);
    }
    expect(received[3]).toBe(isSevere ? 1 : 3);
  });

  it('a reminder for a silent listener pauses if it is severe', async () => {
    const { cluster, instances, gossiped, emitFor } = await start({ isSevere });
    cluster.cut(instances[0], instances[3]);
    vi.spyOn(instances[0].node.running.engine.unicast.relays, 'send').mockImplementation(() => {});
    await emitFor(20);
    // Three other members are swamped, so the pause is 12 s instead of 4.
    expect(gossiped()).toBe(isSevere ? 1 : 4);
  });

  it('warnings for a slow listener pause if it is severe', async () => {
    const { cluster, instances, gossiped, emitFor } = await start({});
    const [emitter, , , listener] = instances;
    // The listener acknowledges its stream, but confirms no event, and much data is ahead of a warning.
    vi.spyOn(emitter.node.running.engine.unicast, 'queuedFor').mockImplementation(id =>
      id === listener.node.id ? 100_000 : 0,
    );
    const { sender } = emitter.node.running.messaging.events;
    const receive = sender.receive.bind(sender);
    sender.receive = (from, ...rest) => from === listener.node.id || receive(from, ...rest);
    // The pause counts from the last review without a severe shortage.
    await emitFor(1);
    if (isSevere) for (const { node } of instances) assumeSevereShortage(node);
    await emitFor(10);
    expect(gossiped() === 0).toBe(isSevere);
    await emitFor(5);
    expect(gossiped()).toBeGreaterThan(0);
    expect(cluster.isWhole).toBe(true);
  });

  it('a late poll causes summaries unless it is severe', async () => {
    const { cluster, instances, emitFor } = await start({ isSevere });
    const send = vi.spyOn(instances[1].node.running.messaging.messenger, 'send');
    await emitFor(1);
    cluster.cut(instances[0], instances[1]);
    await cluster.pass(10_000);
    expect(send.mock.calls.some(([, kind]) => kind === Kind.eventPositions)).toBe(!isSevere);
  });

  it('a listener gets the last event of a crashed emitter from another', async () => {
    const { cluster, instances, received, emitFor } = await start({ isSevere });
    cluster.cut(instances[0], instances[3]);
    await emitFor(1);
    instances[0].crash();
    await cluster.pass(20_000);
    expect(received[3]).toBe(1);
  });
});

it('a listener that no relay reaches raises missed soon if only two members are swamped', async () => {
  const { cluster, instances, emitFor, pass } = await start({ swamped: [0, 1], isSevere: true });
  const { relays } = instances[0].node.running.engine.unicast;
  vi.spyOn(relays, 'send').mockImplementation(() => {});
  cluster.cut(instances[0], instances[3]);
  await emitFor(1);
  await pass(15);
  expect(instances[3].missed).toHaveLength(1);
});

it.each([
  { swamped: 1, pauseMs: 4_000 },
  { swamped: 7, pauseMs: 28_000 },
  { swamped: 100, pauseMs: 120_000 },
])('only a review that gossips starts a pause, which grows with the swamped members: %j', ({ swamped, pauseMs }) => {
  const reminders = new Reminders(() => {});
  const isPausedAt = now => {
    reminders.beginReview(swamped, now);
    return reminders.isPaused;
  };
  expect([isPausedAt(0), isPausedAt(1_000)]).toEqual([false, false]);
  reminders.addForewarning({}, []);
  reminders.review(new Set(), 1_000);
  expect([isPausedAt(2_000), isPausedAt(pauseMs), isPausedAt(pauseMs + 1_000)]).toEqual([true, true, false]);
});

it.each([
  { seconds: 10, raised: 3 },
  { seconds: 9, raised: 0 },
])('overdue input raises missed every 10 s: %j', async ({ seconds, raised }) => {
  const { cluster, instances } = await start({ swamped: [3], seconds });
  await cluster.pass(25_000);
  expect(instances[3].missed.map(({ reason }) => reason)).toEqual(Array(raised).fill('delayed'));
});

it('overdue input raises nothing before the join', async () => {
  const cluster = new NodeCluster(1);
  const { node, missed } = await cluster.start({ peers: ['10.9.9.9:6969'] });
  announceDelay(node, 10);
  await cluster.pass(12_000);
  expect(missed).toEqual([]);
});

it('a swamped emitter reminds a listener without a session before its own timeout', async () => {
  const { cluster, instances, gossiped, emitFor, pass } = await start({ swamped: [0], seconds: 8 });
  const [emitter] = instances;
  const { engine } = emitter.node.running;
  vi.spyOn(engine.context.pressure, 'retryMs').mockReturnValue(10_000);
  vi.spyOn(engine.context.pressure, 'isCalm').mockReturnValue(false);
  const newcomer = cluster.createInstance({ peers: [`${instances[1].host}:6969`] });
  cluster.cut(emitter, newcomer);
  newcomer.node.onBroadcast(() => {});
  await newcomer.node.start();
  await cluster.until(() => engine.unicast.queuedFor(newcomer.node.id) > 0);
  await emitFor(1);
  await pass(2);
  expect(gossiped()).toBe(0);
  await pass(3);
  expect(gossiped()).toBe(1);
});
