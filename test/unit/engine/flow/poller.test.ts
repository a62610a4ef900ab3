import { describe, expect, it } from 'vitest';
import { idOf } from '../../../support/engine/engine-lab.js';
import { SELF_ID, sentTo } from '../broadcast/gossip-lab.js';
import { FlowLab, pollsTo } from './flow-lab.js';

const HEADER_BYTES = 48;
const MIB = 1_048_576;
const cacheOf = maxBytes => ({ repairCache: { maxBytes, maxAgeMs: 30_000 } });

let lab, link;

function start(options = {}, state = {}) {
  lab = new FlowLab(options, state);
  link = lab.link(1);
}

/** Sends messages that count as so many bytes each, and leaves the last batch open. */
function send(count, bytes = 100, zones = undefined) {
  for (let i = 0; i < count; i++) {
    lab.dissemination.broadcast(new Uint8Array(0), zones, lab.now, true);
    lab.poller.sent(bytes - HEADER_BYTES, lab.now);
  }
}

function pollNow() {
  lab.poller.request();
  lab.poller.sendPending(lab.now);
}

const roundsAfter = (ms, bytes) => {
  lab.pass(ms);
  send(1, bytes);
  return lab.poller.round;
};

describe('an origin polls', () => {
  it.each([
    ['six times per 5/8 of its outbox', {}, 1_000, 437],
    ['six times per 5/8 of a smaller repair cache', cacheOf(96_000), 1_000, 10],
    ['six times per 5/8 of the segments that a cache holds', {}, HEADER_BYTES, 6_827],
  ])('%s', (_, options, bytes, count) => {
    start(options);
    send(2 * count + 1, bytes);
    expect(pollsTo(link)).toEqual(
      [1, 2].map(round => ({ origin: SELF_ID, round, sequence: round * count, held: round * count, leftBehind: [] })),
    );
  });

  it('a slower stream after 250 ms, once that has carried 32 KiB', () => {
    start();
    expect([roundsAfter(900, 32_700), roundsAfter(0, 68), roundsAfter(249, 40_000), roundsAfter(1, 48)]).toEqual([
      0, 1, 1, 2,
    ]);
  });

  it('once on request', () => {
    start();
    lab.poller.sendPending(0);
    expect(pollsTo(link)).toEqual([]);
    pollNow();
    lab.poller.sendPending(0);
    expect(pollsTo(link)).toHaveLength(1);
  });

  it('no one before it has joined', () => {
    start({}, { isJoined: false });
    pollNow();
    expect(pollsTo(link)).toEqual([]);
  });

  it('of the border links only its bridge', () => {
    start({ strategy: 'hub-and-spoke' });
    const others = [1, 2, 0].map(bridge => lab.link(3 + bridge, { zone: 'far', bridge }));
    lab.withZones();
    pollNow();
    expect([link, ...others].map(peer => pollsTo(peer).length)).toEqual([1, 1, 0, 0]);
  });
});

describe('a poll', () => {
  it('names 16 listeners that were left behind, and takes the others in turn', () => {
    start();
    const ids = Array.from({ length: 32 }, (_, i) => idOf(i + 1));
    lab.poller.setUnpaced(new Set([...ids, idOf(99)]), ids);
    for (let i = 0; i < 3; i++) pollNow();
    lab.poller.setUnpaced(new Set(ids), ids.slice(0, 5));
    pollNow();
    expect(pollsTo(link).map(poll => poll.leftBehind)).toEqual([
      ids.slice(0, 16),
      ids.slice(16),
      ids.slice(0, 16),
      ids.slice(0, 5),
    ]);
  });

  it('stays in the zones of all messages since the last one, also when it is repeated', () => {
    start({ strategy: 'uniform' });
    const west = lab.withZones().link(2, { zone: 'west' });
    send(1);
    pollNow();
    send(1, 100, ['east']);
    lab.dissemination.sendPending(0);
    send(1, 100, ['east']);
    lab.drain();
    pollNow();
    pollNow();
    expect(pollsTo(link).map(poll => poll.zones)).toEqual([['east'], ['east']]);
    expect(sentTo(west).frames).toEqual([]);
  });

  it('for all zones has the pending marker sent with it', () => {
    start({ strategy: 'uniform' });
    const west = lab.withZones().link(2, { zone: 'west' });
    send(1);
    send(1, 100, ['east']);
    lab.dissemination.sendPending(0);
    pollNow();
    expect(sentTo(west).markers).toMatchObject([{ first: 2, span: 1 }]);
  });
});

describe('the lead of an origin', () => {
  it.each([
    // Bytes per sequence, other busy origins, and the sequences that fit a cache and an outbox.
    [1_024, 0, 16_384, 4_096],
    [1_024, 3, 4_096, 1_024],
    [128, 0, 65_536, 32_768],
  ])('with sequences of %i bytes and %i other origins is 5/8 of %i and of %i', (bytes, others, cached, queued) => {
    start();
    send(3, 500);
    pollNow();
    send(4, bytes);
    pollNow();
    pollNow();
    lab.reporter.busyOrigins = others;
    expect(lab.poller.lead).toEqual({ maxUnsettled: (5 / 8) * cached, maxInFlight: (5 / 8) * queued });
  });

  it('does not wait for the links of unpaced members', () => {
    start(cacheOf(MIB));
    lab.poller.setUnpaced(new Set([idOf(1)]), []);
    expect([1, 2].map(number => lab.dissemination.backpressure.setsPace(idOf(number)))).toEqual([false, true]);
  });
});
