import { describe, expect, it } from 'vitest';
import { RELAY_LANE } from '../../../../lib/engine/peers/outbox.js';
import { UNICAST_WINDOW_BYTES } from '../../../../lib/engine/unicast/send-stream.js';
import { encodeUnicastData, RelayFlag } from '../../../../lib/engine/wire/unicast-frames.js';
import { framesTo, pin } from '../../../support/engine/engine-lab.js';
import { frameOf, MEMBER, numberOf, UnicastLab } from '../../../support/engine/unicast-lab.js';

const { dial, spread, confined } = RelayFlag;

/** Links 2, 3 and 4 are in this node's zone, the member's, and a third. */
function createLab() {
  const lab = new UnicastLab();
  const links = [lab.link(2, { ms: 3 }), lab.link(3, { zone: 'there', ms: 1 }), lab.link(4, { zone: 'third', ms: 2 })];
  const candidates = (isConfined = false) => lab.relays.candidatesFor(MEMBER, isConfined).map(numberOf);
  const frame = encodeUnicastData(lab.context.writer, frameOf());
  const forward = (flags, { from = links[0].id, now = 0 } = {}) =>
    lab.relays.forward(links[0], { from, to: MEMBER, flags, frame }, now);
  return { lab, links, candidates, forward };
}

describe('the candidates for a relay', () => {
  it('are sorted by their round trips, and exclude the member', () => {
    const { lab, candidates } = createLab();
    lab.connect({ isSubscriber: true });
    expect(candidates()).toEqual([3, 4, 2]);
  });

  it('exclude a third zone for a confined stream', () => {
    expect(createLab().candidates(true)).toEqual([3, 2]);
  });

  it('exclude unresponsive links', () => {
    const { links, candidates } = createLab();
    pin(links[0], { isUnresponsive: true });
    expect(candidates()).toEqual([3, 4]);
  });

  it('are none if the member has departed', () => {
    const { lab, candidates } = createLab();
    lab.learn(MEMBER, 'there', 'left');
    expect(candidates()).toEqual([]);
  });
});

describe('sending through a relay', () => {
  it("uses another lane than the link's own stream", () => {
    const { lab, links } = createLab();
    lab.relays.sendData(links[0], MEMBER, 0, frameOf());
    expect([0, RELAY_LANE].map(lane => links[0].outbox.unicastBytesIn(lane) > 0)).toEqual([false, true]);
  });

  it.each([
    [1_080, [[1_080, 1_081]]],
    [
      1_081,
      [
        [1_080, 1_081],
        [1, 1_082],
      ],
    ],
  ])('splits a frame of %i bytes only if the header does not fit', (size, parts) => {
    const { lab, links } = createLab();
    lab.relays.sendData(links[0], MEMBER, 0, frameOf(size));
    expect(lab.takeRelayed().map(part => [part.size, part.end])).toEqual(parts);
  });

  it.each([
    [2 * UNICAST_WINDOW_BYTES, 1],
    [2 * UNICAST_WINDOW_BYTES + 1, 0],
  ])('with %i bytes in the outbox queues %i frames', (bytes, frames) => {
    const { lab, links } = createLab();
    const drops = [];
    pin(lab.context.counters, { drop: reason => drops.push(reason) });
    pin(links[0].outbox, { unicastBytes: bytes });
    lab.relays.sendData(links[0], MEMBER, 0, frameOf());
    expect([links[0].outbox.frames, drops]).toEqual([frames, frames > 0 ? [] : ['outbox_full']]);
  });
});

describe('a relay', () => {
  it('passes a frame to the member alone, without flags, if their session is certain', () => {
    const { lab, forward } = createLab();
    const member = lab.connect();
    forward(dial | spread);
    expect([framesTo(member).map(frame => frame[3]), lab.takeCopies(), lab.dials]).toEqual([[0], [], []]);
  });

  it('also obeys the flags if the member may have dropped the session', () => {
    const { lab, forward } = createLab();
    const member = lab.connect();
    forward(dial, { now: 9_000 });
    expect([member.outbox.frames, lab.dials]).toEqual([1, [9_000]]);
  });

  it.each([
    ['no flag', 0, [], []],
    ['dial', dial, [], [0]],
    [
      'spread',
      spread,
      [
        [3, 0],
        [4, 0],
      ],
      [],
    ],
    ['spread and confined', spread | confined, [[3, 0]], []],
  ])('without a session obeys %s', (_, flags, copies, dials) => {
    const { lab, forward } = createLab();
    forward(flags);
    expect([lab.takeCopies(), lab.dials]).toEqual([copies, dials]);
  });

  it('ignores flags that do not come from the sender', () => {
    const { lab, links, forward } = createLab();
    forward(dial | spread, { from: links[1].id });
    expect([lab.takeCopies(), lab.dials]).toEqual([[], []]);
  });

  it('does not dial a member that has departed', () => {
    const { lab, forward } = createLab();
    lab.learn(MEMBER, 'there', 'left');
    forward(dial);
    expect(lab.dials).toEqual([]);
  });
});
