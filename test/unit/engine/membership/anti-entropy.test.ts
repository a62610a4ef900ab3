import { beforeEach, describe, expect, it } from 'vitest';
import {
  AntiEntropy,
  BEHIND_MS,
  SYNC_PAUSE_MS,
  PAGE_TIMEOUT_MS,
  PAGE_TRIES,
  PAGES_PER_REQUEST,
} from '../../../../lib/engine/membership/anti-entropy.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { EngineLab, idOf } from '../../../support/engine/engine-lab.js';

let lab: EngineLab;
let exchange: AntiEntropy;
let requests: { peer: Peer; after: string | undefined }[];
let peer: Peer;
let ownDigest: number;

beforeEach(() => {
  lab = new EngineLab();
  requests = [];
  ownDigest = 1;
  peer = lab.meet(1);
  exchange = new AntiEntropy(
    lab.context,
    () => ownDigest,
    (to, after) => requests.push({ peer: to, after }),
  );
});

/** Pages arrive; each ends at the member of this number. */
function pages(ends: readonly number[], now: number): void {
  for (const end of ends) exchange.onPage(peer, idOf(end), now);
}

const batch = (first: number) => Array.from({ length: PAGES_PER_REQUEST }, (_, i) => first + i);

describe('a sync', () => {
  it('asks for the beginning, and for what follows after each batch of pages', () => {
    exchange.begin(peer, 0);
    pages(batch(1), 10);
    pages(batch(1 + PAGES_PER_REQUEST), 20);
    expect(requests.map(request => request.after)).toEqual([undefined, idOf(8), idOf(16)]);
  });

  it('gives way to one with another peer as soon as its own peer leaves', () => {
    const other = lab.meet(2);
    exchange.digestReceived(peer, 2, 0, 0);
    exchange.memberLeft(idOf(3));
    exchange.digestReceived(other, 2, 0, 10);
    expect(requests).toHaveLength(1);
    exchange.memberLeft(peer.id);
    expect(exchange.isInSync(other)).toBe(false);
    exchange.digestReceived(other, 2, 0, 20);
    expect(requests.map(request => request.peer.id)).toEqual([peer.id, other.id]);
  });

  it('ends with the last page', () => {
    exchange.begin(peer, 0);
    exchange.onPage(peer, undefined, 10);
    lab.advanceTo(60_000);
    expect(requests.length).toBe(1);
    expect(lab.context.timers.size).toBe(0);
  });

  it('ends when updates have made the tables equal', () => {
    exchange.begin(peer, 0);
    pages([1], 10);
    exchange.digestReceived(peer, (ownDigest = 2), 0, 20);
    pages(batch(2), 30);
    lab.advanceTo(60_000);
    expect(requests.length).toBe(1);
    expect(lab.context.timers.size).toBe(0);
  });

  it('retries a limited number of times when no page arrives', () => {
    exchange.begin(peer, 0);
    lab.advanceTo(60_000);
    expect(requests.length).toBe(PAGE_TRIES);
    expect(lab.context.timers.size).toBe(0);
  });

  it('asks for the same again when some pages are missing, as long as each answer brings one of them', () => {
    exchange.begin(peer, 0);
    let now = 0;
    for (let missing = PAGES_PER_REQUEST - 1; missing > 0; missing--) {
      pages(batch(1).slice(missing), now + 100);
      lab.advanceTo((now += 100 + PAGE_TIMEOUT_MS));
    }
    expect(requests.map(request => request.after)).toEqual(batch(1).map(() => undefined));
    pages([1], now + 100);
    expect(requests.at(-1)!.after).toBe(idOf(8));
  });

  it('gives up when the answers bring nothing new', () => {
    exchange.begin(peer, 0);
    for (let now = 0; now < 60_000; now += 100 + PAGE_TIMEOUT_MS) {
      pages([1, 2], now + 100);
      lab.advanceTo(now + 100 + PAGE_TIMEOUT_MS);
    }
    expect(requests.length).toBe(1 + PAGE_TRIES);
  });

  it('tolerates reordered pages', () => {
    exchange.begin(peer, 0);
    pages(batch(1).toReversed(), 10);
    expect(requests.map(request => request.after)).toEqual([undefined, idOf(8)]);
  });

  it('does not go on with a peer that has gone', () => {
    exchange.begin(peer, 0);
    lab.peers.remove(peer);
    lab.advanceTo(60_000);
    expect(requests.length).toBe(1);
  });

  it('ignores pages from other peers', () => {
    const other = lab.meet(2);
    exchange.begin(peer, 0);
    for (const end of batch(1)) exchange.onPage(other, idOf(end), 10);
    exchange.onPage(other, undefined, 10);
    expect(requests.length).toBe(1);
    pages(batch(1), 20);
    expect(requests.length).toBe(2);
  });

  it('does not count a late answer to a repeated request as progress', () => {
    exchange.begin(peer, 0);
    lab.advanceTo(PAGE_TIMEOUT_MS);
    pages(batch(1), PAGE_TIMEOUT_MS + 10);
    expect(requests.map(request => request.after)).toEqual([undefined, undefined, idOf(8)]);
    pages(batch(1), PAGE_TIMEOUT_MS + 20);
    expect(requests.length).toBe(3);
  });
});

describe('the next sync', () => {
  it('waits until the one before is over and a pause has passed', () => {
    const other = lab.meet(2);
    exchange.digestReceived(other, 2, Infinity, 0);
    exchange.begin(peer, 0);
    exchange.begin(other, SYNC_PAUSE_MS);
    exchange.onPage(peer, undefined, SYNC_PAUSE_MS);
    exchange.begin(other, SYNC_PAUSE_MS);
    expect(requests.map(request => request.peer)).toEqual([peer, other]);
  });

  it('is not made just after the last one', () => {
    exchange.begin(peer, 0);
    exchange.onPage(peer, undefined, 20);
    ownDigest++;
    exchange.begin(peer, SYNC_PAUSE_MS - 1);
    expect(requests.length).toBe(1);
  });

  it('backs off up to a limit while neither table changes', () => {
    const times: number[] = [];
    for (let now = 0; now < 1_000 * SYNC_PAUSE_MS; now += SYNC_PAUSE_MS) {
      exchange.begin(peer, now);
      exchange.onPage(peer, undefined, now);
      if (requests.length > times.length) times.push(now / SYNC_PAUSE_MS);
    }
    expect(times.slice(0, 9)).toEqual([0, 2, 6, 14, 30, 62, 126, 190, 254]);
  });

  it('comes soon again once a table has changed', () => {
    for (const now of [0, 2, 6, 14].map(pauses => pauses * SYNC_PAUSE_MS)) {
      exchange.begin(peer, now);
      exchange.onPage(peer, undefined, now);
    }
    expect(requests.length).toBe(4);
    exchange.digestReceived(peer, 2, Infinity, 15 * SYNC_PAUSE_MS);
    exchange.begin(peer, 15 * SYNC_PAUSE_MS);
    exchange.onPage(peer, undefined, 15 * SYNC_PAUSE_MS);
    ownDigest++;
    exchange.begin(peer, 16 * SYNC_PAUSE_MS);
    expect(requests.length).toBe(6);
  });

  it('backs off for each of several permanently different tables', () => {
    const peers = [peer, lab.meet(2), lab.meet(3)];
    for (let now = 0; now < 600_000; now += 500) {
      for (const [i, each] of peers.entries()) {
        const before = requests.length;
        exchange.digestReceived(each, 100 + i, 0, now);
        if (requests.length > before) exchange.onPage(each, undefined, now);
      }
    }
    expect(requests.length).toBeLessThan(60);
  });
});

it.each([
  [BEHIND_MS, 0],
  [BEHIND_MS + 1, 1],
])('a table that this node has replaced %i ms ago starts %i syncs', (ms, syncs) => {
  exchange.digestReplaced(2, 0);
  exchange.digestReceived(peer, 2, 0, ms);
  expect(requests).toHaveLength(syncs);
});

it('a peer with another table is in sync only after its last page', () => {
  exchange.digestReceived(peer, 2, 0, 0);
  expect(exchange.isInSync(peer)).toBe(false);
  exchange.onPage(peer, undefined, 10);
  expect(exchange.isInSync(peer)).toBe(true);
});
