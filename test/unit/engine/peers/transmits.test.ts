import { beforeEach, describe, expect, it } from 'vitest';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { EngineLab, pin } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';

const ELSEWHERE = { address: '10.9.9.9', port: 9 };

let lab, transmits;
beforeEach(() => {
  lab = new EngineLab();
  ({ transmits } = lab);
});

describe('the memory of datagrams that have left', () => {
  it('is used again', () => {
    const peer = lab.meet(1);
    const places = [1, 2].map(() => {
      lab.peers.send(peer, Priority.event, pack([99]));
      const { datagram } = transmits.next(0)!;
      transmits.reuse();
      return datagram.byteOffset;
    });
    expect(places[1]).toBe(places[0]);
  });

  it('is not used again while a datagram to another address waits in it', () => {
    const peer = lab.meet(1);
    transmits.sendOffPath(peer, ELSEWHERE, pack([99]), 0);
    transmits.reuse();
    lab.peers.send(peer, Priority.event, pack([99]));
    const [stray, other] = [transmits.next(0)!, transmits.next(0)!];
    expect(stray.to).toEqual(ELSEWHERE);
    expect(other.datagram.byteOffset).toBe(stray.datagram.byteOffset + stray.datagram.length);
  });
});

/** A peer on a fast link that takes long runs. */
function fastPeer() {
  const peer = lab.meet(1);
  pin(peer.flow, { wantsRuns: true, readyAt: now => now, shouldRequestReport: () => false });
  pin(peer.runLimit, { maxLength: () => 64 });
  return peer;
}

describe('unicast frames above the base size', () => {
  it('leave whole after the size in use has dropped, also at the end of the memory', () => {
    const peer = fastPeer();
    for (let i = 0; i < 8; i++) transmits.sendOffPath(peer, ELSEWHERE, new Uint8Array(1_000), 0);
    for (let i = 0; i < 7; i++) lab.peers.send(peer, Priority.unicast, new Uint8Array(8_900));
    const sizes = [];
    for (let next = transmits.next(0, true); next !== undefined; next = transmits.next(0, true)) {
      if (next.to !== ELSEWHERE) sizes.push(next.datagram.length / 8_924);
    }
    expect(sizes).toEqual([6, 1]);
  });

  it('share no datagram with a frame that may be a retransmission', () => {
    const peer = fastPeer();
    pin(peer.datagramSize, { bytes: 8_952 });
    for (const bytes of [3_000, 1_000]) lab.peers.send(peer, Priority.unicast, new Uint8Array(bytes));
    expect([0, 1].map(() => transmits.next(0, false)?.datagram.length)).toEqual([3_024, 1_024]);
  });
});
