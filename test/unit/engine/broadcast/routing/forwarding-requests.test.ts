import { beforeEach, describe, expect, it } from 'vitest';
import type { StreamLink } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { ForwardingMode, Frame } from '../../../../../lib/engine/wire/frame.js';
import { frameReader } from '../../../../support/engine/engine-lab.js';
import { BOOT, BroadcastLab, ORIGIN, takeFrom } from '../broadcast-lab.js';

let lab: BroadcastLab;
let link: StreamLink;

beforeEach(() => {
  lab = new BroadcastLab();
  for (const sequence of [1, 2, 3]) lab.segment(lab.link(1), sequence, 0);
  link = lab.stream()!.link(lab.link(2));
  takeFrom(link.peer);
});

/** A forwarding request as it comes from the peer. Returns whether it is malformed. */
function mode(...elements: readonly unknown[]): boolean {
  const { reader } = frameReader([Frame.forwardingMode, ...elements]);
  lab.dissemination.forwarding.onRequest(link.peer, reader, 1_000);
  return reader.failed;
}

describe('a forwarding request of a peer', () => {
  it('is applied', () => {
    for (const value of Object.values(ForwardingMode)) {
      mode(ORIGIN, BOOT, value, 0);
      expect(link.sendMode).toBe(value);
    }
    expect(link.stream.routing.hasModes).toBe(true);
  });

  it.each([
    ['for segments is served from where it says', ForwardingMode.eager, 2, [2, 3]],
    ['for segments may want nothing that is held', ForwardingMode.eager, 0, []],
    ['for news alone brings nothing that is held', ForwardingMode.lazy, 2, []],
    ['taken back brings nothing that is held', ForwardingMode.unset, 2, []],
  ])('%s', (_, value, from, segments) => {
    mode(ORIGIN, BOOT, value, from);
    expect(takeFrom(link.peer).segments).toEqual(segments);
  });

  it.each([
    ['of a kind that we do not know', [ORIGIN, BOOT, ForwardingMode.silent + 1, 1]],
    ['for an origin that we do not know', [new Uint8Array(16), BOOT, ForwardingMode.eager, 1]],
    ['for another life of the origin', [ORIGIN, BOOT + 1, ForwardingMode.eager, 1]],
    ['for a former life of the origin', [ORIGIN, BOOT - 1, ForwardingMode.eager, 1]],
  ])('%s is ignored', (_, elements) => {
    expect(mode(...elements)).toBe(false);
    expect([link.sendMode, link.stream.routing.hasModes]).toEqual([ForwardingMode.unset, false]);
  });

  it.each([
    ['text for the origin', ['x', BOOT, 1, 0]],
    ['a short id', [new Uint8Array(15), BOOT, 1, 0]],
    ['text for the life', [ORIGIN, 'x', 1, 0]],
    ['nothing for the mode', [ORIGIN, BOOT, null, 0]],
    ['a negative sequence', [ORIGIN, BOOT, 1, -1]],
  ])('is malformed with %s', (_, elements) => {
    expect(mode(...elements)).toBe(true);
    expect(link.sendMode).toBe(ForwardingMode.unset);
  });
});
