import { beforeEach, describe, expect, it } from 'vitest';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { ACTIVE_SENDER_MS, ReceiverReports } from '../../../../lib/engine/peers/receiver-reports.js';
import { REPORT_REQUEST } from '../../../../lib/engine/wire/link-frames.js';
import { OVERLOAD_MS } from '../../../../lib/engine/context/overload.js';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, frameReader, framesTo } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';

const BUFFER = 400_000;

let lab: EngineLab;

let reports: ReceiverReports;
let peer: Peer;

beforeEach(() => {
  lab = new EngineLab({ receiveBufferBytes: BUFFER });

  reports = new ReceiverReports(lab.context, lab.peers);
  peer = lab.meet(1);
});

describe('a request for a report', () => {
  it('is a frame of one element', () => {
    expect(REPORT_REQUEST).toEqual(pack([Frame.reportRequest]));
  });

  it('is answered at once with what arrived, and when', () => {
    peer.current.receivedCount = 40;
    reports.onRequest(peer, { session: peer.current, counter: 41, waitedMs: 0 }, 123.456);
    expect(framesTo(peer)).toEqual([[Frame.report, peer.current.index, 41, 40, 123_456, BUFFER]]);
  });

  it('is answered with how long it may have waited, if it did', () => {
    reports.onRequest(peer, { session: peer.current, counter: 0, waitedMs: 12.5 }, 100);
    expect(framesTo(peer)[0].slice(4)).toEqual([100_000, BUFFER, 12_500]);
  });

  it('is answered for the session in which it came', () => {
    const session = lab.session(peer.id);
    reports.onRequest(peer, { session, counter: 0, waitedMs: 0 }, 0);
    expect(framesTo(peer)[0]![1]).toBe(session.index);
  });
});

const windowOf = (asker: Peer, now: number) => {
  reports.onRequest(asker, { session: asker.current, counter: 0, waitedMs: 0 }, now);
  return framesTo(asker)[0]![5];
};

describe('the window', () => {
  it('is shared by all active senders', () => {
    const peers = [2, 3, 4].map(number => lab.meet(number));
    expect([peer, ...peers].map(each => windowOf(each, 0))).toEqual([BUFFER, BUFFER / 2, 133_333, BUFFER / 4]);
  });

  it('returns to full size when other senders stop', () => {
    windowOf(lab.meet(2), 0);
    expect(windowOf(peer, 1)).toBe(BUFFER / 2);
    expect(windowOf(peer, ACTIVE_SENDER_MS + 1)).toBe(BUFFER);
  });
});

describe('the window of a node that is behind', () => {
  it('shrinks to slow the senders', () => {
    lab.context.overload.waited(2 * OVERLOAD_MS, 1_000);
    expect(windowOf(peer, 1_000)).toBe(BUFFER / 2);
    expect(windowOf(lab.meet(2), 1_000)).toBe(BUFFER / 4);
    expect(windowOf(peer, 60_000)).toBe(BUFFER);
  });
});

describe('a report', () => {
  it('releases blocked data', () => {
    for (let i = 0; i < 100; i++) {
      peer.flow.sent(peer.current.remoteIndex, i, 1_200, true, 0);
      lab.peers.send(peer, Priority.bulk, pack([99]));
    }
    while (lab.peers.dequeue() !== undefined);
    const { reader, length } = frameReader([Frame.report, peer.current.remoteIndex, 99, 100, 20_000, BUFFER]);
    reports.onReport(peer, reader, length, 40);
    expect(peer.flow.inFlight).toBe(0);
    expect(lab.peers.dequeue()).toBe(peer);
  });

  it('of anything but numbers is malformed', () => {
    const { reader, length } = frameReader([Frame.report, 1, 2, 'three', 4, 5]);
    reports.onReport(peer, reader, length, 0);
    expect(reader.failed).toBe(true);
  });
});
