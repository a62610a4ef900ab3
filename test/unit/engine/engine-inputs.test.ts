import { describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../lib/engine/base/node-id.js';
import { GwyhEngine, Keyring } from '../../../lib/engine/index.js';
import { Frame } from '../../../lib/engine/wire/frame.js';
import { endpointOf, engineOptions, idOf } from '../../support/engine/engine-lab.js';
import { pack, sendRaw, startPair } from '../../support/engine/insider.js';
import { startCluster, VirtualCluster } from '../../support/engine/virtual-cluster.js';

const MESSAGE = { lane: 0, kind: 1, id: 0, body: new Uint8Array(1), isStable: true };
const OTHER_KEYS = Keyring.derive('virtual', [new Uint8Array(32).fill(8)]);
const ELSEWHERE = endpointOf(0x909);
const NEAR = { checkEvery: 0, conditions: { latencyMs: 1 } };

const pair = (engine = {}) => startPair({ ...NEAR, engine });
const eventsOf = (node, type) => node.events.filter(event => event.type === type);

/** Calls a method of the engine that takes the time first. */
function call(node, method, ...args) {
  const result = node.engine[method](node.now, ...args);
  node.afterInput();
  return result;
}

/** Takes what the engine would send now. */
function outputOf({ engine }) {
  const output = [];
  for (let next = engine.nextTransmit(); next !== undefined; next = engine.nextTransmit()) output.push(next);
  return output;
}

const create = (options = {}) => new GwyhEngine(engineOptions(options), 0);

describe('a lone engine', () => {
  const record = { id: idOf(1), incarnation: 1, state: 'up', endpoint: endpointOf(1), zone: 'here' };

  it.each([
    ['receive', endpointOf(1), new Uint8Array(3)],
    ['timeout', 0],
    ['handlersBehind', idOf(1)],
    ['broadcast', new Uint8Array(1)],
    ['beginDirectEvent'],
    ['skipSequence'],
    ['send', idOf(1), MESSAGE],
    ['probe', idOf(1)],
    ['portClosed', endpointOf(1)],
    ['abandon', idOf(1)],
    ['setSeeds', []],
    ['introduce', []],
    ['setKeyring', engineOptions().keyring],
    ['leave'],
    ['compareMembers'],
    ['requestConfirmations'],
  ])('takes its time from %s()', (method, ...args) => {
    const engine = create();
    engine[method](70, ...args);
    expect(engine.now).toBe(70);
  });

  it.each(['leave', 'wipe'])('takes no input, and wants no timer, after %s()', method => {
    const engine = create();
    engine.setSeeds(0, [endpointOf(1)]);
    engine[method](0);
    engine.receive(5, endpointOf(1), new Uint8Array(30));
    engine.timeout(5, 0);
    expect([engine.deadline(), engine.nextTransmit(), engine.metrics().datagramsReceived]).toEqual([
      Infinity,
      undefined,
      0,
    ]);
  });

  it('counts what it receives, and why that is dropped', () => {
    const engine = create();
    for (const size of [3, 30]) engine.receive(0, endpointOf(1), new Uint8Array(size));
    expect(engine.metrics()).toMatchObject({
      datagramsReceived: 2,
      bytesReceived: 33,
      'drop.short': 1,
      'drop.unreadable': 1,
      'drop.handshake.bad_size': 1,
    });
  });

  it('traces each change of its CPU pressure once', () => {
    const transitions = [];
    const engine = create({ onTransition: transition => transitions.push(transition) });
    for (const [now, lateMs] of [
      [0, 0],
      [100, 100],
      [200, 0],
      [700, -1],
    ])
      engine.timeout(now, lateMs);
    expect(transitions).toEqual([
      { subject: 'pressure', level: 'stalled', lagMs: 100 },
      { subject: 'pressure', level: 'none', lagMs: 0 },
    ]);
  });

  it('shrinks its receive window after the host has worked for long', () => {
    const engine = create();
    engine.waited(0, 50);
    expect(engine.metrics()).toMatchObject({ overloads: 1, receiveWindowShare: 0.5, cpuPressure: 1 });
  });

  it('raises `starved`, and after 10 s `missed`, while its input stays unread', () => {
    const { first, cluster, second } = pair();
    const start = first.now;
    cluster.network.block(first.endpoint, second.endpoint);
    const types = [];
    for (let now = start; now <= start + 12_000; now += 500) {
      first.engine.timeout(now, 200, undefined, 6_000);
      sendRaw(
        second,
        { id: first.id, now, inject: (from, datagram) => first.engine.receive(now, from, datagram) },
        pack([99]),
      );
      for (let event = first.engine.nextEvent(); event; event = first.engine.nextEvent()) types.push(event.type);
    }
    expect(types.filter(type => type === 'starved' || type === 'missed')).toEqual(['starved', 'missed']);
  });

  it.each([
    [1_000, 'accepted'],
    [1_001, 'too_large'],
  ])('answers a broadcast of %i bytes, at a limit of 1,000, with %s', (size, result) => {
    expect(create({ maxMessageBytes: 1_000 }).broadcast(0, new Uint8Array(size))).toBe(result);
  });

  it.each([
    ['its seeds are not resolved yet', () => {}, true],
    ['it has no seed', engine => engine.setSeeds(0, []), false],
    ['it has a seed', engine => engine.setSeeds(0, [endpointOf(1)]), true],
    ['it knows a member', engine => [engine.setSeeds(0, []), engine.introduce(0, [record])], true],
  ])('expects peers while it has a member or may have a seed: %s', (_, prepare, expects) => {
    const engine = create();
    prepare(engine);
    expect(engine.expectsPeers(0)).toBe(expects);
  });
});

describe('an engine with a peer', () => {
  it.each([
    [{}, { isObserver: false, usesBridges: false }],
    [{ strategy: 'prefer-local' }, { isObserver: false, usesBridges: true }],
    [{ isObserver: true }, { isObserver: true, usesBridges: false }],
  ])('with %j announces %j', (options, announced) => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add(), cluster.add(options)];
    cluster.advance(100);
    expect(first.engine.peer(second.id)).toMatchObject(announced);
    const isMember = !options.isObserver;
    expect([first.engine.hasLink, first.engine.expectsPeers(100)]).toEqual([isMember, isMember]);
  });

  it('raises `ready` and `unready` with their times, and expects no peers once the other has left', () => {
    const { cluster, first, second } = pair();
    const joinedAt = second.now;
    first.leave();
    cluster.advance(10);
    const events = second.events.filter(({ type }) => type.endsWith('ready'));
    expect(events).toEqual([
      { type: 'ready', at: expect.toSatisfy(at => at <= joinedAt) },
      { type: 'unready', at: joinedAt + 1 },
    ]);
    expect([second.engine.expectsPeers(second.now), second.engine.peakMemberCount]).toEqual([false, 1]);
    expect(second.engine.metrics()).toMatchObject({ members: 0, tombstones: 1, sessions: 0, peers: 0 });
  });

  it('counts a damaged datagram and a repeated one', () => {
    const { first, second } = pair();
    call(first, 'send', second.id, MESSAGE);
    const { datagram } = outputOf(first).at(-1);
    const damaged = datagram.map((byte, i) => (i === datagram.length - 1 ? byte ^ 1 : byte));
    for (const each of [damaged, datagram, datagram]) second.inject(first.endpoint, each.slice());
    expect(second.engine.metrics()).toMatchObject({ 'drop.forged': 1, 'drop.replayed': 1 });
  });

  const DATA = [Frame.unicastData, 1, 1, 0, new Uint8Array(11)];

  it.each([
    ['data in order', [DATA], false, true],
    ['data behind a gap', [[Frame.unicastData, 1, 1, 50, new Uint8Array(11)]], false, false],
    ['data and another frame', [[Frame.reportRequest], DATA], false, false],
    ['data from a new address', [DATA], true, false],
  ])('knows whether a datagram with %s needs an answer', (_, frames, hasMoved, needsNone) => {
    const { first, second } = pair();
    const { engine } = second;
    const inject = (from, datagram) => engine.receive(second.now, from, datagram);
    sendRaw(first, { id: second.id, now: second.now, inject }, pack(...frames), hasMoved ? ELSEWHERE : first.endpoint);
    expect(engine.needsNoAnswer).toBe(needsNone);
    inject(first.endpoint, new Uint8Array(3));
    expect(engine.needsNoAnswer).toBe(false);
  });

  it('sends a prompt ack as soon as the handlers have run', () => {
    const { cluster, first, second } = pair();
    cluster.advance(200);
    const inject = (from, datagram) => second.engine.receive(second.now, from, datagram);
    sendRaw(first, { id: second.id, now: second.now, inject }, pack([...DATA, 2]));
    expect([outputOf(second).length, second.engine.hasPromptAcks]).toEqual([0, true]);
    second.engine.expeditePromptAcks();
    expect([outputOf(second).length, second.engine.hasPromptAcks]).toEqual([1, false]);
  });

  it('answers only one path challenge of a datagram, and reads the frames after the others', () => {
    const { cluster, first, second } = pair();
    let answers = 0;
    cluster.network.listen(ELSEWHERE, () => answers++);
    const challenge = [Frame.pathChallenge, new Uint8Array(8)];
    const count = frames => (sendRaw(first, second, pack(...frames), ELSEWHERE), cluster.advance(5), answers);
    // The first datagram is this node's own challenge of the new address.
    expect([count([[99]]), count([challenge, challenge, challenge])]).toEqual([1, 2]);
    expect(second.engine.metrics()['drop.malformed']).toBe(0);
  });

  it('does not challenge the address of a datagram that a later one has overtaken', () => {
    const { cluster, first, second } = pair();
    const late = [];
    sendRaw(first, { id: second.id, now: second.now, inject: (_, datagram) => late.push(datagram) }, pack([99]));
    sendRaw(first, second, pack([99]));
    second.inject(ELSEWHERE, late[0]);
    expect(second.engine.peer(first.id).address.isValidating(cluster.network.now())).toBe(false);
  });

  it.each([
    [true, 1],
    [false, 0],
  ])('that reports overdue heartbeats (%s) raises %i for one silence', (reportsOverdueHeartbeats, count) => {
    const { cluster, first, second } = pair({ reportsOverdueHeartbeats });
    cluster.advance(3_000);
    second.kill();
    cluster.advance(1_500);
    expect(eventsOf(first, 'heartbeat_overdue')).toEqual(
      Array(count).fill({ type: 'heartbeat_overdue', id: second.id }),
    );
  });

  it('lists a crashed member as a suspect until it is down', () => {
    const { cluster, first, second } = pair();
    second.kill();
    const states = ['suspect', 'down'].map(type => {
      cluster.network.advanceUntil(() => eventsOf(first, type).length > 0, 20_000);
      return [[...first.engine.suspects], first.engine.metrics().suspects];
    });
    expect(states).toEqual([
      [[second.id], 1],
      [[], 0],
    ]);
  });

  it("ends a swamped member's extra time when its port is closed, and probes its stream", () => {
    const { cluster, first, second } = pair();
    call(first, 'probe', second.id);
    cluster.advance(50);
    sendRaw(second, first, pack([Frame.heartbeatReply, 0, 15 | (60 << 10), 0]));
    expect(first.engine.pressure.announcedMs(second.id, first.now)).toBe(60_000);
    call(first, 'portClosed', second.endpoint);
    expect([first.engine.pressure.announcedMs(second.id, first.now), first.engine.metrics().unicastQueueBytes]).toEqual(
      [0, 11],
    );
  });

  it('does not take the stall of its own host for a wait on the path', () => {
    const { cluster, first, second } = pair();
    cluster.advance(100);
    first.engine.probe(first.now, second.id);
    expect(outputOf(first)).toHaveLength(1);
    first.engine.sentLate(first.now + 7);
    const { current, flow } = first.engine.peer(second.id);
    sendRaw(
      second,
      first,
      pack([Frame.report, current.remoteIndex, current.sentCount - 1, current.sentCount, 0, 65_536]),
    );
    expect(flow.path.reportedWaitMs).toBe(7);
  });

  it('replaces its session at once when their key is removed', () => {
    const { cluster, first, second } = pair();
    const before = first.engine.peer(second.id).current;
    cluster.advance(6_000);
    for (const node of [first, second]) call(node, 'setKeyring', OTHER_KEYS);
    cluster.advance(10);
    expect(first.engine.peer(second.id).current.keyId).not.toEqual(before.keyId);
  });

  it('zeroes its sessions when it is wiped', () => {
    const { first, second } = pair();
    const { current } = first.engine.peer(second.id);
    first.engine.wipe();
    expect(current.isClosed).toBe(true);
  });

  it("has settled an origin's messages once they are delivered, and not across a gap", () => {
    const { cluster, first, second } = pair();
    const settled = () => [1, 2, 3].map(sequence => second.engine.hasSettled(first.id, sequence));
    expect(settled()).toEqual([false, false, false]);
    first.broadcast(Uint8Array.of(1));
    cluster.advance(100);
    expect(settled()).toEqual([true, false, false]);
    first.engine.broadcast(first.now, Uint8Array.of(2));
    outputOf(first);
    first.broadcast(Uint8Array.of(3));
    cluster.advance(1.5);
    expect(settled()).toEqual([true, false, false]);
    cluster.advance(2_000);
    expect([settled(), first.engine.beginDirectEvent(first.now)]).toEqual([[true, true, true], 3]);
  });

  it("has settled an origin's messages from before its join", () => {
    const { cluster, first } = pair();
    for (const byte of [1, 2]) {
      first.broadcast(Uint8Array.of(byte));
      cluster.advance(6_000);
    }
    const late = cluster.add();
    cluster.advance(6_000);
    expect([late.engine.baselineOf(first.id), ...[2, 3].map(each => late.engine.hasSettled(first.id, each))]).toEqual([
      2,
      true,
      false,
    ]);
  });

  it('compares its members on request with a link whose table has differed', () => {
    const { cluster, first, second } = pair();
    cluster.advance(6_000);
    const agreement = () => [first.engine.areMembersInSync, first.engine.agreesWithReadyLink];
    first.engine.compareMembers(first.now);
    expect([agreement(), outputOf(first)]).toEqual([[true, true], []]);
    sendRaw(second, first, pack([Frame.heartbeat, 0, 15, 1234]));
    expect(agreement()).toEqual([false, false]);
    call(first, 'compareMembers');
    const { sentAt } = first.engine.peer(second.id).heartbeat;
    cluster.advance(1);
    call(first, 'compareMembers');
    expect(first.engine.peer(second.id).heartbeat.sentAt).toBe(sentAt);
    cluster.advance(2);
    expect(agreement()).toEqual([true, true]);
  });
});

describe('a handshake', () => {
  it('shows a newcomer until that is a member', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first] = [cluster.add(), cluster.add()];
    cluster.advance(1.5);
    expect([-1, 2].map(since => first.engine.hasNewcomerSince(since))).toEqual([true, false]);
    cluster.join();
    expect(first.engine.hasNewcomerSince(-1)).toBe(false);
  });

  it('that a leaving node has not seen confirmed still tells the other side of the leave', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add(), cluster.add()];
    cluster.advance(3.5);
    expect(first.engine.metrics().unconfirmedSessions).toBe(1);
    first.leave();
    cluster.advance(5);
    expect(second.engine.member(first.id).state).toBe('left');
  });

  it('with a node whose clock is far off is reported', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add(), cluster.add({ wallClock: () => cluster.network.wallClock() + 100_000 })];
    cluster.advance(5);
    expect(eventsOf(first, 'clock_skew')).toMatchObject([
      { endpoint: second.endpoint, skewMs: expect.closeTo(100_000, -4) },
    ]);
  });

  it('with its own address takes that off the seeds', () => {
    const cluster = new VirtualCluster(NEAR);
    const node = cluster.add({ endpoint: ELSEWHERE, seeds: [ELSEWHERE] });
    cluster.advance(20_000);
    expect(node.engine.seeds.candidates(node.now)).toEqual([]);
  });

  it('records who has answered at a seed', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add(), cluster.add()];
    cluster.advance(4.5);
    expect(second.engine.seeds.lastAnswer(first.endpoint)).toEqual({ id: first.id, at: 4 });
  });

  it("with a stranger at a member's address fails the member's stream, and makes no session", () => {
    const { cluster, first, second } = pair();
    second.kill();
    const stranger = cluster.restart(second, { seeds: [] });
    call(first, 'send', second.id, MESSAGE);
    cluster.advance(2_000);
    expect(eventsOf(first, 'unicast_failed')[0]).toEqual({ type: 'unicast_failed', id: second.id, reason: 'replaced' });
    expect([stranger.engine.members, first.engine.member(stranger.id)]).toEqual([[], undefined]);
  });
});

describe('a cluster', () => {
  it.each(['kill', 'leave'])('finds a seed that has restarted without seeds after %s() within a second', end => {
    const cluster = startCluster(3, NEAR);
    cluster.advance(6_000);
    const [seed] = cluster.nodes;
    seed[end]();
    cluster.advance(end === 'kill' ? 500 : 2_000);
    const restarted = cluster.restart(seed);
    cluster.advance(1_000);
    expect(restarted.engine.members.filter(({ id }) => id !== seed.id)).toHaveLength(2);
  });

  it('learns the new address of a member that has moved', () => {
    const cluster = startCluster(3, NEAR);
    const [first, second, mover] = cluster.nodes;
    mover.move(ELSEWHERE);
    cluster.advance(2_000);
    for (const { engine } of [first, second]) {
      expect([engine.peer(mover.id).endpoint, engine.member(mover.id).endpoint]).toEqual([ELSEWHERE, ELSEWHERE]);
      expect(engine.membersAt(ELSEWHERE.address, ELSEWHERE.port)).toMatchObject([{ id: mover.id, state: 'up' }]);
    }
  });

  it('keeps the advertised address of a member that sends from another', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add(), cluster.add({ advertised: endpointOf(0x808) })];
    cluster.join();
    second.move(ELSEWHERE);
    cluster.advance(2_000);
    expect([first.engine.peer(second.id).endpoint, first.engine.member(second.id).endpoint]).toEqual([
      ELSEWHERE,
      endpointOf(0x808),
    ]);
    expect(second.engine.metrics().refutations).toBe(0);
  });

  it('acks an indirect probe as soon as the member is heard', () => {
    const cluster = startCluster(3, NEAR);
    const [asker, helper, target] = cluster.nodes;
    sendRaw(asker, helper, pack([Frame.probeRequest, nodeIdToBytes(target.id)]));
    expect(helper.engine.metrics().favours).toBe(1);
    cluster.advance(3);
    expect(helper.engine.metrics().favours).toBe(0);
  });
});

describe('a member', () => {
  it.each([
    [true, true],
    [false, false],
  ])(
    'that has stalled for a second, and may announce itself (%s), raises its incarnation: %s',
    (mayAnnounce, isRaised) => {
      const { cluster, first, second } = pair();
      cluster.advance(5_100);
      const { incarnation } = second.engine.member(first.id);
      call(first, 'timeout', 1_000, () => mayAnnounce);
      cluster.advance(5);
      expect(second.engine.member(first.id).incarnation > incarnation).toBe(isRaised);
    },
  );

  it('that skips a sequence makes the other raise `missed`', () => {
    const { cluster, first, second } = pair();
    call(first, 'skipSequence');
    cluster.network.advanceUntil(() => eventsOf(second, 'missed').length > 0, 15_000);
    expect(eventsOf(second, 'missed')).toMatchObject([{ origin: { id: first.id } }]);
  });

  it('is silent, with only a probe queued, when its messages are abandoned', () => {
    const { first, second } = pair();
    call(first, 'send', second.id, { ...MESSAGE, body: new Uint8Array(500) });
    call(first, 'abandon', second.id);
    expect(first.engine.unicast.queuedFor(second.id)).toBe(11);
  });

  it('that has lost its last peer dials its seed within a second, even at an address that was not vacated', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, second] = [cluster.add({ advertised: ELSEWHERE }), cluster.add()];
    cluster.advance(3_000);
    first.leave();
    const dialled = [];
    cluster.network.onDatagram = (_from, to) => dialled.push(to.address);
    cluster.advance(1_100);
    expect([dialled.includes(first.endpoint.address), second.engine.peers.size]).toEqual([true, 0]);
  });

  it('that another node suspects is pinged at once', () => {
    const cluster = startCluster(3, NEAR);
    const [teller, node, suspect] = cluster.nodes;
    cluster.advance(100);
    suspect.pause();
    const { incarnation } = node.engine.member(suspect.id);
    sendRaw(
      teller,
      node,
      pack([
        Frame.membershipUpdates,
        [nodeIdToBytes(suspect.id), incarnation, 1, null, 'default', nodeIdToBytes(teller.id)],
      ]),
    );
    expect(node.engine.peer(suspect.id).heartbeat.sentAt).toBe(node.now);
  });

  it('that is an observer is no feed', () => {
    const cluster = new VirtualCluster(NEAR);
    const [first, observer] = [cluster.add(), cluster.add({ isObserver: true })];
    cluster.advance(100);
    expect(first.engine.peer(observer.id).roles.isFeed).toBe(false);
  });

  it('has its round trip remembered from the heartbeats', () => {
    const { cluster, first, second } = pair();
    cluster.advance(3_000);
    expect(first.engine.member(second.id).roundTripMs).toBeCloseTo(2, 6);
  });
});
