import { beforeEach, describe, expect, it } from 'vitest';
import { INDIRECT_PROBE_RATIO } from '../../../../lib/engine/membership/failure-detector.js';
import {
  IndirectProbes,
  MAX_REQUESTERS,
  MAX_INDIRECT_PROBES,
} from '../../../../lib/engine/membership/indirect-probes.js';
import { LATE_TIMER_MS, LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, frameReader, framesTo, idOf } from '../../../support/engine/engine-lab.js';
import { checkProbes } from '../../../support/engine/invariants.js';

const SELF = 0x80;
/** At a detection time of three seconds. */
const HELP_MS = INDIRECT_PROBE_RATIO * 3_000;

let lab: EngineLab;
let health: LocalHealth;
let probes: IndirectProbes;
let asker: Peer;
let pinged: Peer[];
let dialled: string[];
/** Members whose address is known, and when others answered a Hello. */
let known: Set<string>;
let answered: Map<string, number>;
let testimonies: [helper: Peer, id: string, isReached: boolean][];

beforeEach(() => {
  lab = new EngineLab();
  health = new LocalHealth();
  pinged = [];
  dialled = [];
  known = new Set();
  answered = new Map();
  testimonies = [];
  probes = new IndirectProbes(lab.context, lab.peers, health, {
    ping: peer => pinged.push(peer),
    dial: id => {
      dialled.push(id);
      return known.has(id);
    },
    isAnswering: (id, since) => (answered.get(id) ?? -Infinity) > since,
    probeAnswered: (helper, id, isReached) => testimonies.push([helper, id, isReached]),
  });
  asker = lab.meet(1);
});

const bytesOf = (number: number) => nodeIdToBytes(idOf(number));
const refused = () => lab.context.counters.drops.probe_refused;

/** The peer asks us to reach the member. */
function request(from: Peer, number: number, now = 0): void {
  probes.onRequest(from, frameReader([Frame.probeRequest, bytesOf(number)]).reader, now);
  checkProbes(probes);
}

describe('a helper', () => {
  it('pings a peer at once, and acks when it responds', () => {
    const peer = lab.meet(9);
    request(asker, 9);
    expect([pinged, peer.isProbed, probes.size]).toEqual([[peer], true, 1]);
    expect(framesTo(asker)).toEqual([]);
    probes.reached(idOf(9));
    expect(framesTo(asker)).toEqual([[Frame.probeResult, bytesOf(9), 1]]);
    expect([peer.isProbed, probes.size, lab.context.timers.size]).toEqual([false, 0, 0]);
  });

  it('nacks before the requester times out', () => {
    const peer = lab.meet(9);
    request(asker, 9);
    lab.advanceTo(HELP_MS - 1);
    expect(framesTo(asker)).toEqual([]);
    lab.advanceTo(HELP_MS);
    expect(framesTo(asker)).toEqual([[Frame.probeResult, bytesOf(9), 0]]);
    expect([peer.isProbed, probes.size]).toEqual([false, 0]);
  });

  it('ignores a Hello answered before the request', () => {
    known.add(idOf(9));
    answered.set(idOf(9), 900);
    request(asker, 9, 1_000);
    lab.advanceTo(1_000 + HELP_MS);
    expect(framesTo(asker)).toEqual([[Frame.probeResult, bytesOf(9), 0]]);
  });

  it('sends no result after a local stall', () => {
    const peer = lab.meet(9);
    request(asker, 9);
    const now = HELP_MS + LATE_TIMER_MS;
    health.woke(now, LATE_TIMER_MS);
    lab.context.timers.fireDue(now);
    expect(framesTo(asker)).toEqual([]);
    expect([peer.isProbed, probes.size]).toEqual([false, 0]);
  });

  it('acks a probe of itself at once', () => {
    request(asker, SELF);
    expect(framesTo(asker)).toEqual([[Frame.probeResult, bytesOf(SELF), 1]]);
    expect(probes.size).toBe(0);
  });

  it('does not answer a removed requester', () => {
    lab.meet(9);
    request(asker, 9);
    lab.peers.remove(asker);
    const again = lab.meet(1);
    probes.reached(idOf(9));
    expect([framesTo(asker), framesTo(again)]).toEqual([[], []]);
  });

  it('refuses to probe an unknown member', () => {
    request(asker, 9);
    expect([probes.size, refused(), framesTo(asker)]).toEqual([0, 1, []]);
  });

  it('limits concurrent probes, and counts refusals', () => {
    for (let number = 0x100; number < 0x100 + MAX_INDIRECT_PROBES; number++) {
      known.add(idOf(number));
      request(asker, number);
    }
    known.add(idOf(9));
    request(asker, 9);
    expect([probes.size, refused()]).toEqual([MAX_INDIRECT_PROBES, 1]);
    probes.reached(idOf(0x100));
    request(asker, 9);
    expect([probes.size, refused()]).toEqual([MAX_INDIRECT_PROBES, 1]);
  });

  it('limits the requesters per probe', () => {
    lab.meet(9);
    const askers = Array.from({ length: MAX_REQUESTERS + 5 }, (_, i) => lab.meet(0x100 + i));
    for (const each of askers) request(each, 9);
    probes.reached(idOf(9));
    expect(askers.filter(each => framesTo(each).length === 1).length).toBe(MAX_REQUESTERS);
  });

  it('ignores responses without a pending probe', () => {
    probes.reached(idOf(9));
    expect(framesTo(asker)).toEqual([]);
  });
});

describe('the answer of a helper', () => {
  it.each([
    ['another number', [Frame.probeResult, bytesOf(9), 2]],
    ['no number', [Frame.probeResult, bytesOf(9), null]],
    ['a short id', [Frame.probeResult, bytesOf(9).subarray(1), 1]],
    ['an id as text', [Frame.probeResult, 'nine', 1]],
  ])('with %s is malformed and ignored', (_, frame) => {
    const { reader } = frameReader(frame);
    probes.onResult(asker, reader, 0);
    expect([testimonies, reader.failed]).toEqual([[], true]);
  });
});

describe('a malformed request', () => {
  it.each([
    ['a short id', bytesOf(9).subarray(1)],
    ['a long id', Uint8Array.of(...bytesOf(9), 0)],
    ['an id as text', 'nine'],
    ['nothing', null],
  ])('with %s leads to nothing', (_, id) => {
    const { reader } = frameReader([Frame.probeRequest, id]);
    probes.onRequest(asker, reader, 0);
    expect([reader.failed, probes.size, dialled]).toEqual([true, 0, []]);
  });
});
