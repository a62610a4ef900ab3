import { decodeMulti } from '@msgpack/msgpack';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { acceptResponse } from '../../../../lib/engine/peers/path-validation.js';
import { ReceiverReports } from '../../../../lib/engine/peers/receiver-reports.js';
import { EngineLab, endpointOf, frameReader, pin } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';

let lab, transmits, peer;

/** The peer is on a fast link that never holds data back. */
beforeEach(() => {
  lab = new EngineLab();
  ({ transmits } = lab);
  peer = lab.meet(1);
  peer.flow.control.start(1_000);
  pin(peer.flow, { readyAt: now => now, shouldRequestReport: () => false });
  pin(peer.runLimit, { maxLength: () => 64 });
});

/** Queues frames that make datagrams of these sizes. */
function queue(sizes, priority = Priority.event, to = peer) {
  for (const size of sizes) lab.peers.send(to, priority, new Uint8Array(size - 24));
}

/** Each run as the sizes of its datagrams. */
function drain(takesRuns = true) {
  const runs = [];
  for (let next = transmits.next(0, takesRuns); next !== undefined; next = transmits.next(0, takesRuns)) {
    const { length } = next.datagram;
    const size = next.segmentBytes ?? length;
    runs.push(Array.from({ length: Math.ceil(length / size) }, (_, i) => Math.min(size, length - i * size)));
  }
  return runs;
}

describe('a run', () => {
  it.each([
    [[1_000, 1_000, 700], [[1_000, 1_000, 700]]],
    [[1_000, 900, 900, 900], [[1_000, 1_000, 1_000, 900]]],
    [
      [900, 1_000, 1_000],
      [[900], [1_000, 1_000]],
    ],
    [
      [1_200, 700, 700, 700],
      [
        [1_200, 700],
        [700, 700],
      ],
    ],
    [[1_024, 824, 824], [[1_024, 1_024, 824]]],
    [
      [1_024, 823, 823],
      [[1_024, 823], [823]],
    ],
  ])('of the datagrams %j is padded by a fifth at most, and cut into %j', (sizes, runs) => {
    queue(sizes);
    expect(drain()).toEqual(runs);
  });

  it.each([
    [975, 975],
    [976, 1_000],
  ])('of 16 datagrams of %i bytes after one of 1,000 goes on with %i', (size, paddedTo) => {
    queue([1_000, ...Array(18).fill(size)]);
    expect(drain().flat().slice(15, 18)).toEqual([1_000, paddedTo, paddedTo]);
  });

  it('is cut at the limit of its peer, which learns where each one begins', () => {
    pin(peer.runLimit, { maxLength: () => 3 });
    const onRun = vi.spyOn(peer.runLimit, 'onRun');
    queue(Array(7).fill(1_000));
    expect(drain().map(run => run.length)).toEqual([3, 3, 1]);
    expect(onRun.mock.calls).toEqual([
      [1, 0, 3],
      [1, 3, 3],
    ]);
  });

  it('has at most 65,000 bytes, and lies in one piece of memory', () => {
    transmits.sendOffPath(peer, endpointOf(9), new Uint8Array(1_176), 0);
    queue(Array(110).fill(1_000));
    expect(drain().map(run => run.length)).toEqual([1, 64, 46]);
  });

  it.each([
    ['the socket takes none', () => {}, Priority.event, false, 3],
    ['the link is slow', () => (peer.flow.control.rate = 399), Priority.event, true, 3],
    ['the limit is one', () => pin(peer.runLimit, { maxLength: () => 1 }), Priority.event, true, 3],
    ['a slow link carries unicast', () => (peer.flow.control.rate = 399), Priority.unicast, true, 1],
  ])('needs a socket, a limit and a rate that allow it: %s', (_, prepare, priority, takesRuns, count) => {
    prepare();
    queue([1_000, 900, 900], priority);
    const runs = drain(takesRuns);
    expect([runs.length, runs.flat()[1]]).toEqual([count, count === 1 ? 1_000 : 900]);
  });

  it('takes no second size probe', () => {
    peer.datagramSize.checkBase(0);
    lab.advanceTo(0);
    queue([1_200]);
    expect(drain().flat()).toEqual([1_200, 48, 1_200]);
  });
});

describe('a datagram', () => {
  it('is counted by the zone of its peer, unless that is an observer or a stranger', () => {
    const [remote, observer] = [2, 3].map(number => lab.meet(number, { zone: 'there' }));
    lab.peers.describe(remote, { isObserver: false, usesBridges: false });
    lab.peers.describe(observer, { isObserver: true, usesBridges: false });
    lab.handshakes.dial(0, endpointOf(9));
    [peer, remote, observer].forEach((to, i) => queue([100 * 2 ** i], Priority.control, to));
    transmits.sendAlone(peer, new Uint8Array(26), 0);
    const [first, hello, ...rest] = drain().flat();
    expect([first, ...rest]).toEqual([50, 100, 200, 400]);
    expect(lab.context.counters).toMatchObject({
      datagramsSent: 5,
      bytesSent: 750 + hello,
      bytesSentWithinZone: 150,
      bytesSentAcrossZones: 200,
    });
  });

  it('is not sent on a session that has ended', () => {
    transmits.sendAlone(peer, new Uint8Array(9), 1e9);
    transmits.sendOffPath(peer, endpointOf(9), new Uint8Array(9), 1e9);
    expect([drain(), lab.context.counters.drops.session_over]).toEqual([[], 2]);
  });

  it.each([
    ['alone', () => transmits.sendAlone(peer, new Uint8Array(976), 0), 'data'],
    ['with an event', () => queue([1_000]), 'data'],
    ['with control frames', () => queue([1_000], Priority.control), 'control'],
    ['with a repair', () => queue([1_000], Priority.repair), 'repair'],
  ])('that leaves %s is described to the search for its size', (_, send, content) => {
    const sent = vi.spyOn(peer.datagramSize, 'sent');
    send();
    drain();
    expect(sent.mock.calls).toEqual([[1_000, content, 0]]);
  });

  it.each([
    [[1_000], Priority.event, 0],
    [[1_000, 1_000], Priority.event, 1],
    [[1_000, 1_000], Priority.control, 0],
  ])('of %j, at priority %i, asks for a larger size %i times', (sizes, priority, count) => {
    const wantLarger = vi.spyOn(peer.datagramSize, 'wantLarger');
    queue(sizes, priority);
    drain();
    expect(wantLarger).toHaveBeenCalledTimes(count);
  });

  it('leaves out a frame that the path is known to drop, and has the path checked again', () => {
    pin(peer.datagramSize, { isKnownToFail: bytes => bytes > 900, wantLarger: vi.fn<() => void>() });
    queue([901, 900]);
    expect([drain(), lab.context.counters.drops.too_long]).toEqual([[[900]], 1]);
    expect(peer.datagramSize.wantLarger).toHaveBeenCalledOnce();
  });

  it.each([
    [1_200, 0],
    [1_352, 1],
  ])('that probes %i bytes is excused from the loss count %i times', (bytes, count) => {
    vi.spyOn(peer.datagramSize, 'hasProbe', 'get').mockReturnValueOnce(true);
    pin(peer.datagramSize, { nextProbe: () => ({ bytes, token: new Uint8Array(8) }) });
    const sentProbe = vi.spyOn(peer.flow.path, 'sentProbe');
    lab.peers.enqueue(peer);
    expect([drain(), sentProbe.mock.calls.length]).toEqual([[[bytes]], count]);
  });
});

function report(reports, to = peer, now = 40) {
  to.flow.sent(1, 0, 1_000, true, 0);
  const { reader, length } = frameReader([16, 1, 0, 0, 20_000, 100_000]);
  reports.onReport(to, reader, length, now);
}

describe('a receiver report', () => {
  it('tells the search for a size what is missing, unless it is stale', () => {
    const reported = vi.spyOn(peer.datagramSize, 'reported');
    const reports = new ReceiverReports(lab.context, lab.peers);
    for (let i = 0; i < 2; i++) report(reports);
    expect([reported.mock.calls, lab.context.events.length, lab.peers.dequeue()]).toEqual([[[1, 40]], 0, undefined]);
  });

  it('raises an event when it proves that the path drops runs', () => {
    pin(peer.runLimit, { onReport: () => true });
    report(new ReceiverReports(lab.context, lab.peers));
    expect(lab.context.events.toArray()).toEqual([{ type: 'runs_dropped', id: peer.id }]);
  });

  it('shares the growth among the links that were limited within 50 ms, and recounts them as often', () => {
    const onReport = vi.spyOn(peer.flow, 'onReport');
    const reports = new ReceiverReports(lab.context, lab.peers);
    [50, 51, 99, 100].forEach((at, i) => (lab.meet(2 + i).flow.limitedAt = at));
    for (const now of [100, 149, 150]) report(reports, peer, now);
    expect(onReport.mock.calls.map(([, , growthRatio]) => growthRatio)).toEqual([1 / 3, 1 / 3, 1]);
  });
});

/** The frames of each datagram that leaves. */
function sealed() {
  const plaintexts = [];
  pin(peer.current, {
    seal: (datagram, length) => (plaintexts.push(datagram.slice(24, 24 + length)), datagram.length),
  });
  drain();
  return plaintexts.map(bytes => [...decodeMulti(bytes)]);
}

describe('the plaintext', () => {
  it('of a padded datagram ends with a padding frame', () => {
    for (const size of [900, 800, 800]) lab.peers.send(peer, Priority.event, pack([99, new Uint8Array(size)]));
    expect(sealed().map(frames => frames.map(([type]) => type))).toEqual([[99], [99, 0], [99]]);
  });

  it('of a size probe is a path challenge whose answer passes the size', () => {
    peer.datagramSize.checkBase(0);
    lab.advanceTo(0);
    const [[[type, token]]] = sealed();
    const moved = acceptResponse(peer, endpointOf(1), frameReader([10, token]).reader, 0);
    lab.advanceTo(1_000);
    expect([type, moved, peer.datagramSize.isChecking]).toEqual([9, undefined, false]);
  });
});

it.each([
  [['event', 'event'], [1_400]],
  [
    ['control', 'event'],
    [712, 712],
  ],
  [
    ['repair', 'event'],
    [712, 712],
  ],
  [
    ['unicast', 'unicast'],
    [712, 712],
  ],
])('the frames %j share a datagram above the base size only if all are new broadcasts', (names, sizes) => {
  pin(peer.datagramSize, { bytes: 1_452 });
  for (const name of names) queue([712], Priority[name]);
  expect(drain(false).flat()).toEqual(sizes);
});

it.each([
  [15_999, [26, 500]],
  [16_000, [502]],
])('a report request at the rate %i leaves in datagrams of %j', (rate, sizes) => {
  peer.flow.control.rate = rate;
  vi.spyOn(peer.flow, 'shouldRequestReport').mockReturnValueOnce(true);
  queue([500]);
  expect(drain(false).flat()).toEqual(sizes);
});

it('lone frames go on in new memory when theirs is used up', () => {
  for (let i = 0; i < 70; i++) transmits.sendAlone(peer, new Uint8Array(976), 0);
  expect(drain().flat()).toEqual(Array(70).fill(1_000));
});

it('control frames do not wait for the timer of paced data', () => {
  pin(peer.flow, { readyAt: () => 50 });
  queue([500]);
  expect(drain()).toEqual([]);
  queue([1_000, 1_000], Priority.control);
  expect([drain(false).flat(), peer.isQuiet(0)]).toEqual([[1_000, 1_000], false]);
});
