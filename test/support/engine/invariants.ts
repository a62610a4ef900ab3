import { isLive, recordHash } from '../../../lib/engine/base/member.js';
import type { Dissemination } from '../../../lib/engine/broadcast/dissemination.js';
import { MAX_PARTIALS, type Reassembly } from '../../../lib/engine/broadcast/message/reassembly.js';
import type { Retransmission } from '../../../lib/engine/broadcast/repair/retransmission.js';
import { CACHE_SEGMENTS, type SegmentCache } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import type { GwyhEngine } from '../../../lib/engine/engine.js';
import { type FailureDetector, MAX_FAILURE_PROBES } from '../../../lib/engine/membership/failure-detector.js';
import type { IndirectProbes } from '../../../lib/engine/membership/indirect-probes.js';
import { MAX_TOMBSTONES, type MemberTable } from '../../../lib/engine/membership/member-table.js';
import type { Membership } from '../../../lib/engine/membership/membership.js';
import type { Suspicions } from '../../../lib/engine/membership/suspicions.js';

/** Throws if the engine's state contradicts itself. Simulations call it after every input. */
export function checkEngine(engine: GwyhEngine): void {
  const { connectionSetup, peers, membership, liveness, dissemination, readiness } = engine['coordinator'];
  connectionSetup.check();
  peers.check();
  checkMembership(membership);
  checkDetector(liveness['detector']);
  checkProbes(liveness.probes);
  checkDissemination(dissemination);
  if (readiness.isReady && !readiness['isLinked']) throw new Error('ready without a feed and a subscriber');
}

export function checkMembership(membership: Membership): void {
  checkSuspicions(membership['suspicions'], membership.table, checkTable(membership.table));
}

/** The suspects of each table that was checked; undefined once it has changed. */
const checkedTables = new WeakMap<MemberTable, number | undefined>();

/** Returns the number of suspects. Skips a table that has not changed, which keeps large simulations fast. */
export function checkTable(table: MemberTable): number {
  const checked = checkedTables.get(table);
  if (checked !== undefined) return checked;
  if (!checkedTables.has(table)) watchChanges(table);
  const { live, tombstoneCount } = table;
  let digest = 0;
  let suspects = 0;
  for (let i = 0; i < live.length; i++) {
    const { id, state, incarnation } = live[i]!;
    if (!isLive(state)) throw new Error(`member ${id} is ${state} and on the ring`);
    if (i > 0 && live[i - 1]!.id >= id) throw new Error('the ring is out of order');
    digest = (digest ^ recordHash(id, incarnation)) >>> 0;
    if (state === 'suspect') suspects++;
  }
  if (digest !== table.digest) throw new Error('the digest does not match the table');
  if (live.length + tombstoneCount !== table['byId'].size) throw new Error('a member is in no list');
  if (tombstoneCount > MAX_TOMBSTONES) throw new Error('too many tombstones');
  if (table.lost().length !== table.lostCount) throw new Error('the count of lost members is wrong');
  checkedTables.set(table, suspects);
  return suspects;
}

function watchChanges(table: MemberTable): void {
  for (const name of ['enter', 'exit', 'toggle'] as const) {
    const change = table[name];
    table[name] = (...args: unknown[]) => {
      checkedTables.set(table, undefined);
      Reflect.apply(change, table, args);
    };
  }
}

/** @param suspects the number of suspects in the member table. */
export function checkSuspicions(suspicions: Suspicions, members: Pick<MemberTable, 'get'>, suspects: number): void {
  for (const [id, { timer }] of suspicions['byId']) {
    if (members.get(id)?.state !== 'suspect') throw new Error(`${id} has a suspicion but is not suspected`);
    if (!timer.isSet) throw new Error(`the suspicion of ${id} has no timer`);
  }
  if (suspects !== suspicions.size) throw new Error('a member is suspected without a suspicion');
}

export function checkDetector(detector: FailureDetector): void {
  if (detector.size > MAX_FAILURE_PROBES) throw new Error('too many failure probes');
  for (const { id, timer } of detector['probes'].values())
    if (!timer.isSet) throw new Error(`probe of ${id} has no timer`);
}

export function checkProbes(probes: IndirectProbes): void {
  const relayed = probes['relayed'];
  for (const { timer } of relayed.values()) if (!timer.isSet) throw new Error('a relayed probe has no timer');
  for (const peer of probes['peers'].all()) {
    if (peer.isProbed && !relayed.has(peer.id)) throw new Error('a probed peer has no relayed probe');
  }
}

export function checkDissemination(dissemination: Dissemination): void {
  checkRepair(dissemination.retransmission);
  checkCache(dissemination.cache);
  checkReassembly(dissemination['delivery'].reassembly);
}

export function checkRepair(retransmission: Retransmission): void {
  for (const stream of retransmission['open']) {
    if (stream.gap === undefined || !stream.gap.timer.isSet) throw new Error('a gap is watched without a timer');
    if (!stream.window.hasGap) throw new Error('a gap is watched that has closed');
  }
}

export function checkCache(cache: SegmentCache): void {
  const { bytes, length } = cache;
  if (bytes > cache['limits'].maxBytes || length > CACHE_SEGMENTS || (cache['count'] === 0 && bytes !== 0)) {
    throw new Error('the cache is out of bounds');
  }
}

export function checkReassembly(reassembly: Reassembly): void {
  let bytes = 0;
  for (const partial of reassembly['partials']) bytes += partial.footprint;
  if (bytes !== reassembly.bytes) throw new Error('the bytes of incomplete messages do not add up');
  if (reassembly.pending > MAX_PARTIALS) throw new Error('too many incomplete messages');
}
