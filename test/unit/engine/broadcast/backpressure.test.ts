import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import {
  Backpressure,
  LAGGARD_RATIO,
  LAGGARD_SILENCE_MS,
  MAX_QUEUE_CAPACITY_BYTES,
  MIN_QUEUE_CAPACITY_BYTES,
  OPEN_RATIO,
  QUEUE_CAPACITY_MS,
} from '../../../../lib/engine/broadcast/backpressure.js';
import { OriginStream } from '../../../../lib/engine/broadcast/stream/origin-stream.js';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { WAIT_ALLOWANCE_MS } from '../../../../lib/engine/peers/wait-allowance.js';
import { ForwardingMode } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, idOf } from '../../../support/engine/engine-lab.js';

let lab: EngineLab;
let room: Backpressure;
let own: OriginStream;
let links: Peer[];

beforeEach(() => {
  lab = new EngineLab();
  room = new Backpressure(lab.peers);
  own = new OriginStream(nodeIdToBytes(idOf(0x80)), 1, 1, 0);
  links = [1, 2, 3, 4].map(number => lab.meet(number, { isSubscriber: true }));
  for (const link of links) {
    link.flow.control.start(1_000);
    link.flow.control.mode = 'steady';
  }
});

function fill(link: Peer, bytes: number): void {
  for (let left = bytes; left > 0; left -= 1_000) link.outbox.push(Priority.event, new Uint8Array(1_000));
}

const isThere = (now = 0, isLarge = false) => room.canSend(own, isLarge, undefined, now);

function mode(link: Peer, mode: ForwardingMode): void {
  own.routing.hasModes = true;
  own.link(link).sendMode = mode;
}

describe('capacity for a local message', () => {
  it('exists while no link has more than 100 ms queued', () => {
    for (const link of links) fill(link, QUEUE_CAPACITY_MS * 1_000 - 1_000);
    expect(isThere()).toBe(true);
    fill(links[2]!, 1_000);
    expect(isThere()).toBe(false);
  });

  it('is at least that of some datagrams, and bounded for fast links', () => {
    for (const link of links) link.flow.control.rate = 10;
    fill(links[0]!, MIN_QUEUE_CAPACITY_BYTES - 1_000);
    expect(isThere()).toBe(true);
    for (const link of links) link.flow.control.rate = 1e6;
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere()).toBe(false);
  });

  it('follows the last arrival rate on loopback', () => {
    const link = lab.meet(5, { isSubscriber: true, endpoint: { address: '127.0.0.1', port: 7_000 } });
    link.flow.path.arrivalRate = 1_000;
    fill(link, QUEUE_CAPACITY_MS * 1_000 - 1_000);
    expect(isThere()).toBe(true);
    fill(link, 1_000);
    expect(isThere()).toBe(false);
  });

  it('ignores pruned links', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    mode(links[0]!, ForwardingMode.lazy);
    expect(isThere()).toBe(true);
  });

  it('counts only grafted links for a large message', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0, true)).toBe(true);
    mode(links[0]!, ForwardingMode.eager);
    expect(isThere(0, true)).toBe(false);
  });

  it('exists when all links have pruned the stream', () => {
    for (const link of links) mode(link, ForwardingMode.silent);
    expect(isThere()).toBe(true);
  });
});

describe('a link that is far behind the others', () => {
  it('is not waited for', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    links[0]!.flow.control.rate = 1_000 * LAGGARD_RATIO - 1;
    expect(isThere()).toBe(true);
  });

  it('is waited for when it is the only one', () => {
    for (const link of links.slice(1)) lab.peers.remove(link);
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    links[0]!.flow.control.rate = 10;
    expect(isThere()).toBe(false);
  });

  // Loopback links are unpaced. Counting their rate as infinite would make every other link look slow.
  it('is one that is slower than the others across the network, however many are on the same host', () => {
    for (let port = 1; port <= links.length; port++) {
      lab.meet(4 + port, { isSubscriber: true, endpoint: { address: '127.0.0.1', port } });
    }
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere()).toBe(false);
    links[0]!.flow.control.rate = 1_000 * LAGGARD_RATIO - 1;
    expect(isThere()).toBe(true);
  });

  it('includes a link whose reports have stopped', () => {
    const [link] = links;
    fill(link!, MAX_QUEUE_CAPACITY_BYTES);
    for (let i = 0; i < 20; i++) link!.flow.sent(1, i, 1_200, true, 0);
    expect(link!.flow.shouldRequestReport(0)).toBe(true);
    expect(isThere(LAGGARD_SILENCE_MS)).toBe(false);
    expect(isThere(LAGGARD_SILENCE_MS + 1)).toBe(true);
  });
});

describe('a full link while others have capacity', () => {
  it('is waited for as long as its allowance lasts', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0)).toBe(false);
    expect(isThere(WAIT_ALLOWANCE_MS - 1)).toBe(false);
    expect(isThere(2 * WAIT_ALLOWANCE_MS)).toBe(true);
  });

  it('has its own wait allowance', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0)).toBe(false);
    fill(links[1]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(2 * WAIT_ALLOWANCE_MS)).toBe(false);
    expect(isThere(4 * WAIT_ALLOWANCE_MS)).toBe(true);
  });

  it('blocks without limit when under a quarter of the links have capacity', () => {
    expect(1 / links.length).toBe(OPEN_RATIO);
    links.push(lab.meet(5, { isSubscriber: true }));
    for (const link of links) link.flow.control.start(1_000);
    for (const link of links.slice(1)) fill(link, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0)).toBe(false);
    expect(isThere(60_000)).toBe(false);
  });

  it('does not use up its allowance while nothing is to be sent', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0)).toBe(false);
    while (links[0]!.outbox.shift(Infinity, true) !== undefined);
    expect(isThere(1)).toBe(true);
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(10_000)).toBe(false);
  });
});
