import { beforeEach, describe, expect, it } from 'vitest';
import { LARGE_TREE_IDLE_MS, ORIGIN_IDLE_MS } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { BOOT, ORIGIN } from '../broadcast-lab.js';
import { GossipLab, ORIGIN_ID, ORIGIN_NUMBER, sentTo } from '../gossip-lab.js';

const SWEEP_MS = 10_000;

let lab, link;

beforeEach(() => {
  lab = new GossipLab();
  link = lab.link(1);
  lab.segments(link, 1, 3);
  lab.events();
});

const positionOf = () => lab.dissemination.streams.positions.get(ORIGIN_ID);

describe('an idle stream', () => {
  it('frees the state of its links after a minute', () => {
    lab.dissemination.tree.prune(lab.stream.link(link), 0);
    lab.pass(LARGE_TREE_IDLE_MS);
    expect(lab.stream.links.size).toBe(1);
    lab.pass(SWEEP_MS);
    expect([lab.stream.links.size, lab.stream.routing.hasModes]).toEqual([0, false]);
  });

  it('keeps them while it has a gap', () => {
    lab.pass(LARGE_TREE_IDLE_MS);
    lab.ihave(link, 4);
    lab.pass(SWEEP_MS);
    expect(lab.stream.links.size).toBe(1);
  });

  it('resumes after its last sequence when it has been removed', () => {
    lab.pass(ORIGIN_IDLE_MS + SWEEP_MS);
    expect([lab.stream, positionOf().retired]).toEqual([undefined, 3]);
    lab.segment(link, 2);
    lab.segment(link, 4);
    expect([lab.log(), lab.counters.drops.old_segment]).toEqual([[4], 1]);
  });

  it('requests what was sent between its removal and its next segment', () => {
    lab.pass(ORIGIN_IDLE_MS + SWEEP_MS);
    lab.drain();
    lab.segment(link, 6);
    lab.pass(30);
    expect(sentTo(link).nacks).toEqual([[4, 2]]);
  });

  it('of a member stays', () => {
    lab.know(ORIGIN_NUMBER);
    lab.pass(ORIGIN_IDLE_MS + 2 * SWEEP_MS);
    expect(lab.stream).toBeDefined();
  });

  it.each([
    ['an earlier boot', () => lab.segment(link, 4, { boot: BOOT - 1 })],
    ['sequences behind its window', () => [100_000, 4].map(sequence => lab.segment(link, sequence))],
  ])('of a member that only sends %s is forgotten with its position', (_, send) => {
    lab.know(ORIGIN_NUMBER);
    send();
    lab.pass(ORIGIN_IDLE_MS + SWEEP_MS);
    expect([lab.stream, positionOf()]).toEqual([undefined, undefined]);
  });

  it('of a departed origin keeps its position despite a stale segment', () => {
    lab.segment(link, 4, { boot: BOOT - 1 });
    lab.pass(ORIGIN_IDLE_MS + SWEEP_MS);
    expect([lab.stream, positionOf().retired]).toEqual([undefined, 3]);
  });

  it('of a member stays if a new segment followed the stale one', () => {
    lab.know(ORIGIN_NUMBER);
    lab.segment(link, 4, { boot: BOOT - 1 });
    lab.segment(link, 4);
    lab.pass(ORIGIN_IDLE_MS + 2 * SWEEP_MS);
    expect(lab.stream).toBeDefined();
  });
});

it('an empty position of an unknown origin is swept', () => {
  const { streams } = lab.dissemination;
  lab.know(2);
  for (const id of [lab.members.live[0].id, 'f'.repeat(32)]) streams.positionOf(id, BOOT);
  expect(streams.positions.size).toBe(4);
  lab.pass(SWEEP_MS);
  expect(streams.positions.size).toBe(3);
});

it('an origin that finds no place is counted and raises missed', () => {
  for (let i = 1; i <= 8; i++) lab.segment(link, 1, { origin: Uint8Array.of(...ORIGIN.subarray(0, 15), i) });
  expect(lab.events().slice(7)).toEqual([{ type: 'missed', reason: 'overload' }]);
  expect(lab.counters.drops.origins_full).toBe(1);
});

describe('a restart of an origin', () => {
  it('raises no missed if nothing is missing, and starts its order anew', () => {
    lab.segment(link, 1, { boot: BOOT + 1 });
    expect(lab.log()).toEqual([1]);
    expect(positionOf()).toMatchObject({ boot: BOOT + 1, highest: 1 });
  });

  it('delivers the held messages, and reports the gap', () => {
    lab.segment(link, 6);
    lab.segment(link, 1, { boot: BOOT + 1 });
    expect(lab.log()).toEqual([6, 'lost 2', 1]);
    expect(lab.dissemination.metrics).toMatchObject({ eventsHeldBytes: 0, streamsWithGaps: 0 });
  });

  it('forgets which sequences were restricted to zones', () => {
    const west = lab.withZones().link(2, { zone: 'west' });
    lab.segment(link, 4, { zones: ['here'] });
    lab.segment(link, 4, { boot: BOOT + 1 });
    expect(sentTo(west).segments).toEqual([4]);
  });

  it('ends the wait for a large message', () => {
    lab.receive(link, [Frame.offer, ORIGIN, BOOT, 4, 10]);
    lab.segment(link, 1, { boot: BOOT + 1 });
    lab.drain();
    lab.pass(1_000);
    expect(sentTo(link)).toMatchObject({ modes: [], nacks: [] });
  });
});

it('events name the origin’s zone from when it is known', () => {
  lab.segment(link, 4);
  lab.know(ORIGIN_NUMBER, 'east');
  lab.segments(link, 5, 6);
  const [before, after, next] = lab.events().map(event => event.origin);
  expect([before, after]).toEqual([{ id: ORIGIN_ID }, { id: ORIGIN_ID, zone: 'east' }]);
  expect(next).toBe(after);
});

it('the idle time of a stream counts from its last segment, and its removal ends its tag', () => {
  lab.pass(5 * SWEEP_MS);
  lab.segment(link, 4);
  lab.pass(LARGE_TREE_IDLE_MS);
  expect(lab.stream.links.size).toBe(1);
  const { tag } = lab.stream;
  lab.pass(ORIGIN_IDLE_MS - LARGE_TREE_IDLE_MS);
  expect(lab.dissemination.streams.ofTag(tag)).toBeDefined();
  lab.pass(SWEEP_MS);
  expect([lab.dissemination.streams.ofTag(tag), lab.dissemination.metrics.origins]).toEqual([undefined, 1]);
});
