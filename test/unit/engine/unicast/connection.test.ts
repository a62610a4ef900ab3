import { describe, expect, it, vi } from 'vitest';
import { CONFINE_KIND } from '../../../../lib/engine/unicast/message-framing.js';
import { SendStream } from '../../../../lib/engine/unicast/send-stream.js';
import { RelayFlag, UNICAST_OVERHEAD } from '../../../../lib/engine/wire/unicast-frames.js';
import { UnicastLab } from '../../../support/engine/unicast-lab.js';
import { pin } from '../../../support/engine/engine-lab.js';

/** A connection with a clock, and one link that can relay. */
function createConnection({ hasSession = true, zone = 'here' } = {}) {
  const lab = new UnicastLab();
  const member = hasSession ? lab.connect() : undefined;
  const relay = lab.link(2, { zone });
  const connection = lab.createConnection();
  let now = 0;
  const send = (size = 10, options = {}) => {
    connection.send({ lane: 0, kind: 1, id: 0, body: new Uint8Array(size), isStable: true, ...options }, now);
    connection.transmit(now);
    return { direct: lab.takeDirect(), relayed: lab.takeRelayed() };
  };
  const ack = (peer, { number, end }, fields = {}) =>
    connection.receiveAck(peer, { number, offset: end, ranges: [], ...fields }, now);
  const wait = ms => {
    const sent = { direct: [], relayed: [] };
    const until = now + ms;
    while (lab.context.timers.deadline() <= until) {
      now = lab.context.timers.deadline();
      lab.advanceTo(now);
      connection.transmit(now);
      sent.direct.push(...lab.takeDirect());
      sent.relayed.push(...lab.takeRelayed());
    }
    now = until;
    return sent;
  };
  /** Lets the relay bring the first ack of a frame. */
  const bypass = () => {
    const { direct } = send(10, { content: 'event' });
    ack(relay, direct[0] ?? { number: 1, end: 22 });
    return direct[0];
  };
  return { lab, member, relay, connection, send, ack, wait, bypass };
}

describe('a connection', () => {
  it('sends each frame once while acks come in time', () => {
    const { connection, member, send, ack, wait } = createConnection();
    const { direct, relayed } = send();
    ack(member, direct[0]);
    expect([direct.length, relayed, connection.queuedBytes]).toEqual([1, [], 0]);
    expect(wait(5_000)).toEqual({ direct: [], relayed: [] });
  });

  it.each([
    { delaySeconds: 1, isStarved: false, state: 'cut' },
    { delaySeconds: 4, isStarved: false, state: 'silent' },
    { delaySeconds: 1, isStarved: true, state: 'silent' },
  ])(
    'takes late probe results for a cut only if no shortage explains the silence: %j',
    ({ delaySeconds, isStarved, state }) => {
      const { lab, connection, member, send } = createConnection();
      const { ownDelay, memberDelays } = lab.context;
      memberDelays.record(member.id, delaySeconds, 0);
      send();
      connection.path.fallSilent(true);
      while (ownDelay.isStarved !== isStarved) ownDelay.woke(100, 0, 1_000);
      for (const now of [1_500, 3_100]) connection.probedIndirectly(true, now);
      expect(connection.path.state).toBe(state);
    },
  );

  it('searches for a relay when the member is silent, and moves the stream to the one that answers', () => {
    const { connection, relay, send, ack, wait } = createConnection();
    send();
    expect(wait(99).relayed).toEqual([]);
    ack(relay, wait(200).relayed[0]);
    expect([connection.selector.relay, connection.queuedBytes]).toEqual([relay, 0]);
  });

  it.each([
    [100, 3],
    [99, 1],
  ])('at a round trip of %i ms, a search carries %i of three small messages', (ms, count) => {
    const { lab, send, wait } = createConnection();
    lab.roundTripMs = ms;
    const [first] = [send(), send(), send()].flatMap(({ direct }) => direct);
    expect(wait(900).relayed[0].size).toBe(count * first.size);
  });

  it('prefers the relay that answered a search first', () => {
    const { lab, member, send, ack, wait } = createConnection();
    const [quick, slow] = [lab.link(3, { ms: 2 }), lab.link(4, { ms: 3 })];
    const [frame] = send().direct;
    for (const peer of [member, quick, slow]) ack(peer, frame);
    send();
    wait(99);
    const vias = new Set(wait(200).relayed.flatMap(({ via, flags }) => (flags === RelayFlag.dial ? via : [])));
    expect(vias).toEqual(new Set([2, 3]));
  });

  it.each([
    ['relay', 1, 2, true],
    ['relay', 0, 2, false],
    ['relay', 0, 1, true],
    ['member', 1, 1, false],
  ])(
    'with an ack from the %s, a lag of %i and %i frames in flight, measures the relay: %s',
    (from, lag, count, isMeasured) => {
      const setup = createConnection();
      const { connection, send, ack, bypass } = setup;
      bypass();
      const { delay } = connection.selector;
      delay.usualMs = undefined;
      // A later direct ack must not win the stream back here.
      pin(connection.selector, { ackedDirectly: () => undefined });
      const frames = Array.from({ length: count }, () => send(10, { content: 'urgentEvent' }).relayed[0]);
      ack(setup[from], frames.at(-1), { lag });
      expect(delay.usualMs !== undefined).toBe(isMeasured);
    },
  );

  it.each([
    [0, true],
    [1, false],
  ])('with a direct ack and a lag of %i, measures the direct path: %s', (lag, isMeasured) => {
    const { connection, member, send, ack } = createConnection();
    const [frame] = send(10, { content: 'urgentEvent' }).direct;
    connection.selector.delay.usualMs = undefined;
    ack(member, frame, { lag });
    expect(connection.selector.delay.usualMs !== undefined).toBe(isMeasured);
  });

  it('tells the path selector which frame a relayed retransmission replaces', () => {
    const { connection, send, wait, bypass } = createConnection();
    bypass();
    const [{ number }] = send().relayed;
    const recordRelayed = vi.spyOn(connection.selector, 'recordRelayed');
    wait(400);
    expect(recordRelayed).toHaveBeenCalledWith(number + 1, number);
  });

  it('does not repeat relayed frames when a session is established', () => {
    const { connection, member, send, ack, bypass } = createConnection();
    ack(member, { ...bypass(), number: 0 });
    send();
    connection.resume(member);
    expect(send().relayed).toHaveLength(1);
    expect(connection.selector.name).toBe('relayed');
  });

  it('sends one frame in a burst on the direct path too while a relay carries the stream', () => {
    const { send, bypass } = createConnection();
    bypass();
    const { direct, relayed } = send(3_000);
    expect([direct.length, relayed.length]).toEqual([1, 3]);
  });

  it('keeps a restricted message out of a third zone during the first second of a silence', () => {
    const { send, wait } = createConnection({ zone: 'third' });
    send(10, { content: 'event', isRestricted: true });
    expect(wait(999).relayed).toEqual([]);
    expect(wait(500).relayed).not.toEqual([]);
  });

  it('leaves a relay in a third zone before it sends a restricted message', () => {
    const { send, bypass } = createConnection({ zone: 'third' });
    bypass();
    const { direct, relayed } = send(10, { content: 'event', isRestricted: true });
    expect([direct.length, relayed]).toEqual([1, []]);
  });

  it('retransmits, and sends no copies, when the budget is empty', () => {
    const { lab, send, wait } = createConnection();
    pin(lab.budget, { canPay: () => false });
    send(10, { content: 'urgentEvent' });
    const { direct, relayed } = wait(999);
    expect(direct).not.toEqual([]);
    expect(relayed).toEqual([]);
  });

  it('keeps a frame in the stream while there is neither a session nor a link', () => {
    const { lab, relay, connection, send } = createConnection({ hasSession: false });
    lab.peers.remove(relay);
    send(10, { content: 'event' });
    connection.resume(lab.connect());
    connection.transmit(0);
    expect(lab.takeDirect()).toMatchObject([{ number: 1 }]);
  });

  it('asks once in each stream that the replies to restricted calls stay in the zones', () => {
    const { connection, send } = createConnection();
    const sizeOf = content => send(10, { content, isRestricted: true }).direct[0].size;
    expect([sizeOf('event'), sizeOf('call'), sizeOf('call')]).toEqual([21, 32, 21]);
    connection.abandon();
    expect(sizeOf('call')).toBe(32);
  });

  it('confines its stream when the member asks for that', () => {
    const { connection, member } = createConnection();
    const other = new SendStream(1);
    other.write(CONFINE_KIND, 0, new Uint8Array(0));
    connection.receiveData(member, other.next(50, 0), 0);
    expect(connection.selector.isConfined).toBe(true);
  });

  it.each([
    ['earns a tenth of the acknowledged bytes', false, 300],
    ['earns nothing during congestion', true, 200],
  ])('%s', (_, isCongested, bytes) => {
    const { lab, connection, member, send, ack } = createConnection();
    lab.spendDownTo(200);
    if (isCongested) connection.lateAcks.recordQueue(0);
    ack(member, send(989).direct[0], { hasLost: true });
    expect([200, 199].map(overhead => lab.budget.canPay(bytes - overhead, 1, 'urgent', 0))).toEqual([true, false]);
  });

  it('does not take the frames that skipped the direct path for a loss', () => {
    const { connection, member, send, ack, bypass } = createConnection();
    bypass();
    ack(member, send(3_000).direct[0], { hasLost: true });
    ack(member, send().direct[0], { hasLost: true });
    expect(connection.lateAcks.hasRecentLoss(0)).toBe(false);
    ack(member, send().direct[0], { hasLost: true });
    expect(connection.lateAcks.hasRecentLoss(0)).toBe(true);
  });

  it('ignores an ack of an abandoned stream', () => {
    const { connection, relay, send, ack } = createConnection();
    const [old] = send().direct;
    connection.abandon();
    send();
    ack(relay, old);
    expect([connection.selector.name, connection.queuedBytes]).toEqual(['direct', 21]);
  });
});

it('stays on the direct path when the frames that took only the relay are acknowledged', () => {
  const { connection, member, relay, send, ack, wait, bypass } = createConnection();
  bypass();
  const { direct, relayed } = send(3_000);
  wait(2);
  ack(member, direct[0], { hasLost: true });
  wait(15);
  ack(relay, relayed.at(-1));
  expect([connection.selector.name, connection.selector.directDelay.lastMs]).toEqual(['direct', 2]);
  expect(send(3_000).relayed).toEqual([]);
});

it('dials the member when the session has ended while a quicker relay carried the stream', () => {
  const { lab, connection, member, relay, send, ack, wait, bypass } = createConnection();
  const frame = bypass();
  wait(30);
  ack(member, frame);
  expect(connection.selector.name).toBe('relayed');
  wait(60_000);
  lab.peers.remove(member);
  for (let i = 0; i < 10; i++) {
    for (const each of send(10, { content: 'event' }).relayed) ack(relay, each);
    wait(1_000);
  }
  expect(lab.dials).not.toEqual([]);
});

it('dials the member when the only relay stops answering', () => {
  const { lab, send, wait, bypass } = createConnection({ hasSession: false });
  bypass();
  wait(5_000);
  lab.dials.length = 0;
  send(10, { content: 'event' });
  expect(lab.dials).toEqual([]);
  wait(1_000);
  expect(lab.dials).not.toEqual([]);
});

it('probes a narrow direct path with a frame that fits it', () => {
  const { member, send, bypass } = createConnection();
  pin(member.datagramSize, { frameBytes: 500 });
  bypass();
  const { direct, relayed } = send(3_000);
  expect(direct).toMatchObject([{ size: 500 - UNICAST_OVERHEAD }]);
  expect(relayed[1].size).toBeGreaterThan(500);
});

describe('the time for which an ack was deferred', () => {
  it('is no silence, so one lost report stays in the zones of its ends', () => {
    const { send, wait, connection } = createConnection({ zone: 'third' });
    send(0, { ackDelay: 'deferred', isRestricted: true });
    const { direct, relayed } = wait(1_500);
    expect(direct.length).toBeGreaterThan(0);
    expect([relayed, connection.selector.isConfined]).toEqual([[], true]);
  });

  it('does not widen the search when the ack of a later event is a little late', () => {
    const [withReport, alone] = [true, false].map(hasReport => {
      const { send, wait } = createConnection();
      if (hasReport) send(0, { ackDelay: 'deferred' });
      wait(400);
      send(10, { content: 'urgentEvent' });
      const { direct, relayed } = wait(60);
      return { probes: direct.length, copies: relayed.map(({ flags }) => flags) };
    });
    expect(alone.probes).toBeGreaterThan(0);
    expect(withReport).toEqual(alone);
  });
});

describe('a lost frame above the base size', () => {
  it('is one sign that the path has narrowed, in however many pieces it is retransmitted', () => {
    const { member, send, ack, wait } = createConnection();
    const signs = [];
    pin(member.datagramSize, { bytes: 8_952, unicastFrameBytes: 8_928 });
    pin(member.datagramSize, { suspect: count => void signs.push(count) });
    send(4_000, { content: 'event' });
    const [later] = send(10).direct;
    ack(member, { number: later.number, end: 1 }, { ranges: [later.end - later.size, later.end] });
    expect(wait(10).direct.length).toBeGreaterThanOrEqual(4);
    expect(signs).toEqual([1]);
  });
});
