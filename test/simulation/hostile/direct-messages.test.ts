import { describe, expect, it } from 'vitest';
import { NOTICE_ZONE } from '../../../lib/engine/index.js';
import { encodeEvents, encodeProgress } from '../../../lib/runtime/delivery/messages/direct-messages.js';
import { Topic } from '../../../lib/runtime/delivery/log/topic.js';
import { Kind } from '../../../lib/runtime/messaging/messages.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment, emitEvents, eventsFor, startInstances } from '../../support/nodes/deployment.js';
import type { Instance } from '../../support/nodes/instance.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

const SEED = 1;
const KINDS = [Kind.events, Kind.eventProgress, Kind.eventPositions, Kind.eventsRepair];
const LANES = ['', '', '', '\0gwyh:cache', NOTICE_ZONE, 'unknown'];
const ODD_VALUES = [undefined, null, true, -1, 0.5, 2 ** 53, 1e308, '', 'text', [], [[]], [null], {}];
const MAX_MESSAGE_BYTES = 16_384;
const CACHE_BYTES = 262_144;

/** A member that writes its own messages. They are mostly well-formed, so that they get past the decoders. */
class FaultyMember {
  private readonly random: SeededRandom;
  private profileVersion = 1_000;

  constructor(
    readonly instance: Instance,
    seed: number,
  ) {
    this.random = new SeededRandom(seed);
  }

  get id(): string {
    return this.instance.node.id;
  }

  send(to: Instance, kind: number, id: number, body: Uint8Array): void {
    this.instance.node.running.messaging.messenger.send(to.node.id, kind, id, body, 0);
  }

  sendAnything(to: Instance): void {
    const kind = this.pick(KINDS);
    this.send(to, kind, this.sequence(), this.damage(this.bodyOf(kind)));
  }

  gossipAnything(to: Instance): void {
    const kind = this.pick([...KINDS, 0, 255]);
    const body = this.bodyOf(kind);
    const header = Buffer.alloc(35);
    header.write(this.pick([to.node.id, '']), 'hex');
    header[16] = kind;
    header.writeUIntBE(this.sequence(), 17, 6);
    header.writeUInt32BE(this.random.below(200), 23);
    header.writeUInt32BE(this.pick([body.length, body.length, 0, 2 * body.length, 2 ** 32 - 1]), 27);
    header.writeUInt32BE(this.pick([0, 0, 0, body.length]), 31);
    this.instance.node.parts.queue.notify(this.damage(Buffer.concat([header, body])), [NOTICE_ZONE], NOTICE_ZONE);
  }

  announceAnything(to: Instance): void {
    const patterns = () => this.orOdd(this.list(() => this.orOdd(this.pick(['p1', '', '*', '>', '..>.*']))));
    const lane = () => [this.orOdd(this.pick(LANES)), this.orOdd(this.epoch()), patterns(), patterns()];
    const interest = this.orOdd([this.orOdd(this.pick([-1, 0, 1_024])), this.list(() => this.orOdd(lane()))]);
    const lines = [{ names: [], patterns: [], interest }, [this.id, ++this.profileVersion, {}, 'faulty', 'host']];
    this.send(to, Kind.profiles, 0, Buffer.from(lines.map(line => `${JSON.stringify(line)}\n`).join('')));
  }

  private bodyOf(kind: number): Buffer {
    if (kind === Kind.events) return this.events();
    if (kind === Kind.eventsRepair) return Buffer.concat([Buffer.from(this.origin(), 'hex'), this.events()]);
    const number = () => this.pick([undefined, -1, 1e308, this.sequence()]);
    const position = () => [this.topic().wireForm, this.sequence(), number() ?? 0].map(value => this.orOdd(value));
    const fields =
      kind === Kind.eventProgress
        ? {
            last: this.sequence(),
            wish: this.pick([undefined, 'gap', 'idle']),
            waiting: number(),
            room: number(),
            since: number(),
            epoch: this.epoch(),
          }
        : {
            origin: this.origin(),
            positions: this.list(position),
            offset: this.pick([undefined, this.sequence()]),
            greeting: this.pick([undefined, [number(), number()]]),
            lacks: this.pick([undefined, undefined, this.sequence()]),
          };
    const entries = Object.entries({ lane: this.pick(LANES), ...fields });
    return Buffer.from(JSON.stringify(Object.fromEntries(entries.map(([key, value]) => [key, this.orOdd(value)]))));
  }

  private events(): Buffer {
    const count = this.random.below(4);
    return encodeEvents({
      flags: this.random.below(256) & this.random.below(256),
      epoch: this.epoch(),
      previous: this.sequence(),
      last: 0,
      after: this.sequence(),
      ageMs: this.pick([0, 2 ** 32 - 1]),
      count: this.pick([count, count, count, 255]),
      topic: this.topic(),
      payloads: payloadsOf(count, 40),
    });
  }

  private topic(): Topic {
    return new Topic(this.pick(LANES), this.pick([undefined, 'p1', '']), this.pick([undefined, undefined, [], ['x']]));
  }

  /** Itself, or a node that does not exist. */
  private origin(): string {
    return this.pick([this.id, this.random.below(16).toString(16).repeat(32)]);
  }

  private sequence(): number {
    return this.random.below(50) === 0 ? 2 ** 48 - 1 : this.pick([0, this.random.below(2_000)]);
  }

  private epoch(): number {
    return this.pick([0, 0, 1, 2 ** 32 - 1]);
  }

  private damage(body: Buffer): Buffer {
    const at = this.random.below(body.length);
    const way = this.random.below(10);
    if (way === 0) return body.subarray(0, at);
    if (way === 1) body[at] = this.random.below(256);
    return body;
  }

  private orOdd(value: unknown): unknown {
    return this.random.below(12) === 0 ? this.pick(ODD_VALUES) : value;
  }

  private list<T>(make: () => T): T[] {
    return Array.from({ length: this.random.below(4) }, make);
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }
}

/** Events of a pattern that no instance records. */
function payloadsOf(count: number, bytes: number): Buffer {
  const event = Buffer.alloc(4 + bytes, 9);
  event.writeUInt32BE(bytes);
  return Buffer.concat(Array.from({ length: count }, () => event));
}

async function startCluster() {
  const options = { patterns: ['p1'], maxMessageBytes: MAX_MESSAGE_BYTES, repairCache: { maxBytes: CACHE_BYTES } };
  const deployment = createDeployment(SEED, {}, options);
  const [first, second, third] = await startInstances(deployment, 3);
  await deployment.pass(6_000);
  return { deployment, healthy: [first, second], faulty: new FaultyMember(third, SEED) };
}

/** Each healthy member has handled the other's events once and in order, and has stopped waiting for anything. */
async function expectHealthy(deployment: NodeCluster, healthy: Instance[]): Promise<void> {
  for (const instance of healthy) emitEvents(deployment, instance, 3, 40, undefined, 'p1');
  await deployment.pass(40_000);
  for (const instance of healthy) {
    const { node, handled } = instance;
    const other = healthy.find(each => each !== instance)!.node.id;
    const expected = eventsFor(deployment, instance).map(({ number }) => number);
    expect(expected.length).toBeGreaterThanOrEqual(3);
    expect(handled.filter(({ origin }) => origin === other).map(({ number }) => number)).toEqual(
      expected.sort((a, b) => a - b),
    );
    expect(node.metrics().eventsHeldBytes).toBe(0);
    expect(node.running.messaging.events.receiver.watched.size).toBe(0);
  }
}

describe('a member that sends malformed messages about direct events', () => {
  it.each([
    ['by unicast', 'sendAnything'],
    ['as notices', 'gossipAnything'],
  ])('does not disturb other members %s', async (_, method) => {
    const { deployment, healthy, faulty } = await startCluster();
    for (let round = 0; round < 20; round++) {
      for (const instance of healthy) {
        for (let i = 0; i < 25; i++) faulty[method](instance);
        emitEvents(deployment, instance, 1, 40, undefined, 'p1');
      }
      await deployment.pass(100);
    }
    for (const { node } of healthy) {
      expect(node.metrics()['drop.malformed']).toBeGreaterThan(0);
      expect(node.running.messaging.events.notices.incomplete.size).toBeLessThanOrEqual(64);
    }
    await expectHealthy(deployment, healthy);
  });

  it('creates no state with progress in lanes that the emitter has never used', async () => {
    const { deployment, healthy, faulty } = await startCluster();
    const { lanes } = healthy[0].node.running.messaging.events.sender.log;
    faulty.instance.node.channel('invented').onBroadcast(() => {});
    await deployment.pass(1_000);
    faulty.send(healthy[0], Kind.eventProgress, 0, encodeProgress({ lane: '\0gwyh:invented', last: 1 }));
    await deployment.pass(100);
    expect([...lanes.keys()]).not.toContain('\0gwyh:invented');
  });

  it('does not disturb other members with its catalogs', async () => {
    const { deployment, healthy, faulty } = await startCluster();
    const interests = new Set();
    for (let round = 0; round < 60; round++) {
      for (const instance of healthy) {
        faulty.announceAnything(instance);
        emitEvents(deployment, instance, 1, 40, undefined, 'p1');
      }
      await deployment.pass(50);
      interests.add(healthy[0].node.running.messaging.directory.profileOf(faulty.id).catalog.interest);
    }
    // Some were refused, and some taken.
    expect(interests).toContain(undefined);
    expect(interests.size).toBeGreaterThan(10);
    await expectHealthy(deployment, healthy);
  });
});

describe('a member whose events follow a gossiped event that never comes', () => {
  it('fills no more than twice the repair cache', async () => {
    const { deployment, healthy, faulty } = await startCluster();
    const [listener] = healthy;
    const batch = {
      flags: 0,
      epoch: 0,
      ageMs: 0,
      count: 1,
      topic: new Topic('', 'p1'),
      payloads: payloadsOf(1, 8_192),
    };
    let mostHeld = 0;
    for (let last = 1; last <= 100; last++) {
      faulty.send(listener, Kind.events, last, encodeEvents({ ...batch, previous: last - 1, last, after: 1e6 + last }));
      await deployment.pass(10);
      mostHeld = Math.max(mostHeld, listener.node.metrics().eventsHeldBytes);
    }
    expect(mostHeld).toBeGreaterThan(CACHE_BYTES);
    expect(mostHeld).toBeLessThanOrEqual(2 * CACHE_BYTES);
    await expectHealthy(deployment, healthy);
    expect(listener.missed[0]).toMatchObject({ reason: 'overload', origin: { id: faulty.id } });
  });
});
