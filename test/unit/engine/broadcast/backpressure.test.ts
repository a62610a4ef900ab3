import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import {
  Backpressure,
  MAX_QUEUE_CAPACITY_BYTES,
  MIN_QUEUE_CAPACITY_BYTES,
  OPEN_RATIO,
  QUEUE_CAPACITY_MS,
  SILENCE_MS,
} from '../../../../lib/engine/broadcast/backpressure.js';
import { OriginStream } from '../../../../lib/engine/broadcast/stream/origin-stream.js';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { ForwardingMode } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, idOf, pin } from '../../../support/engine/engine-lab.js';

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

const fillAll = (bytes: number, some = links) => some.forEach(link => fill(link, bytes));

describe('a link is full', () => {
  it('with 100 ms of traffic queued', () => {
    fillAll(QUEUE_CAPACITY_MS * 1_000 - 1_000);
    expect(isThere()).toBe(true);
    fillAll(1_000);
    expect(isThere()).toBe(false);
  });

  it('with some datagrams at least, and with a bounded queue however fast it is', () => {
    for (const link of links) link.flow.control.rate = 10;
    fillAll(MIN_QUEUE_CAPACITY_BYTES - 1_000);
    expect(isThere()).toBe(true);
    for (const link of links) link.flow.control.rate = 1e6;
    fillAll(MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere()).toBe(false);
  });

  it('according to the last arrival rate on loopback', () => {
    fillAll(MAX_QUEUE_CAPACITY_BYTES);
    for (const link of links) mode(link, ForwardingMode.silent);
    const link = lab.meet(5, { isSubscriber: true, endpoint: { address: '127.0.0.1', port: 7_000 } });
    link.flow.path.arrivalRate = 1_000;
    fill(link, QUEUE_CAPACITY_MS * 1_000 - 1_000);
    expect(isThere()).toBe(true);
    fill(link, 1_000);
    expect(isThere()).toBe(false);
  });
});

describe('a local message', () => {
  it('is sent while a quarter of the links have capacity', () => {
    expect(1 / links.length).toBe(OPEN_RATIO);
    fillAll(MAX_QUEUE_CAPACITY_BYTES, links.slice(1));
    expect(isThere()).toBe(true);
  });

  it('is sent when all links have pruned the stream', () => {
    fillAll(MAX_QUEUE_CAPACITY_BYTES);
    for (const link of links) mode(link, ForwardingMode.lazy);
    expect(isThere()).toBe(true);
  });

  it('that is large waits only for grafted links', () => {
    fill(links[0]!, MAX_QUEUE_CAPACITY_BYTES);
    expect(isThere(0, true)).toBe(true);
    mode(links[0]!, ForwardingMode.eager);
    expect(isThere(0, true)).toBe(false);
  });

  describe('with four full links and an open one', () => {
    beforeEach(() => {
      fillAll(MAX_QUEUE_CAPACITY_BYTES);
      lab.meet(5, { isSubscriber: true });
    });

    it('waits, unless a full link leads to a member that is not followed', () => {
      expect(isThere()).toBe(false);
      pin(room, { setsPace: id => id !== links[0]!.id });
      expect(isThere()).toBe(true);
    });

    it('waits until the reports of a full link stop', () => {
      const [link] = links;
      for (let i = 0; i < 20; i++) link!.flow.sent(1, i, 1_200, true, 0);
      expect(link!.flow.shouldRequestReport(0)).toBe(true);
      expect(isThere(SILENCE_MS)).toBe(false);
      expect(isThere(SILENCE_MS + 1)).toBe(true);
    });
  });
});
