import assert from 'node:assert/strict';
import { CURRENT, load, RELEASE } from '../installations.mjs';

const KEYS = [`hex:${'5e0c91d7'.repeat(8)}`];
const REPLICAS = 20;
const logger = { log() {}, warn() {}, error() {} };

/** On a virtual network, half of a fleet is rolled back and upgraded again while every replica emits. */
export async function fanOut() {
  const { VirtualNetwork } = await load(CURRENT, 'testing');
  const network = new VirtualNetwork({ seed: 1, conditions: { latencyMs: 0.3, jitterMs: 0.05 } });
  const replicas = [];
  const events = [];
  const faults = [];

  async function start(version) {
    const { GwyhNode } = await load(version, 'runtime');
    const bind = `${network.newAddress()}:6969`;
    const node = new GwyhNode({ network, logger, keys: KEYS, bind, peers: replicas.slice(-2).map(each => each.bind) });
    const last = new Map();
    node.on('missed', ({ reason }) => faults.push(`${bind} raised "missed" (${reason})`));
    node.onBroadcast((payload, { origin }) => {
      const number = Buffer.from(payload).readUInt32BE();
      if (number <= last.get(origin.id)) faults.push(`${bind} got event ${number} twice or too late`);
      last.set(origin.id, number);
      events[number].delete(node);
    });
    await network.until(replicas.length === 0 ? node.start() : node.ready());
    replicas.push({ bind, node });
  }

  /** Returns the datagrams for a delivery. */
  async function emit(count) {
    const { sent } = network.counts;
    for (let i = 0; i < count; i++) {
      const { node } = replicas[(7 * events.length) % replicas.length];
      const payload = Buffer.alloc(60);
      payload.writeUInt32BE(events.length);
      events.push(new Set(replicas.map(each => each.node).filter(other => other !== node)));
      void node.broadcast(payload);
      await network.run(0);
      network.advance(80);
    }
    return (network.counts.sent - sent) / count / (replicas.length - 1);
  }

  /** Replaces the half that was started last, so that the other half lives through both changes. */
  async function replaceHalf(version) {
    for (let i = 0; i < REPLICAS / 2; i++) {
      await start(version);
      await emit(6);
      const [{ node }] = replicas.splice(REPLICAS / 2, 1);
      await network.until(node.close());
    }
  }

  for (let i = 0; i < REPLICAS; i++) await start(CURRENT);
  await emit(200);
  await replaceHalf(RELEASE);
  const mixed = await emit(50);
  assert.equal(replicas[0].node.metrics()['flooding.version'], 1);
  // A newcomer can hold an origin's first events for seconds, until it knows where their stream starts.
  await network.run(5_000);
  await replaceHalf(CURRENT);
  await emit(300);
  const upgraded = await emit(50);
  network.advance(15_000);
  assert.deepEqual(faults, []);
  assert.equal(events.filter(lacking => lacking.size > 0).length, 0, 'events were lost');
  assert.ok(upgraded < 1.5, `${upgraded} datagrams for a delivery after the upgrade`);
  return `${events.length} events, ${mixed.toFixed(1)} datagrams for a delivery beside ${RELEASE}, and then ${upgraded.toFixed(1)}`;
}
