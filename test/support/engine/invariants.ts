import { isLive, recordHash } from '../../../lib/engine/base/member.js';
import type { Dissemination } from '../../../lib/engine/broadcast/dissemination.js';
import { MAX_PARTIALS, type Reassembly } from '../../../lib/engine/broadcast/message/reassembly.js';
import type { Retransmission } from '../../../lib/engine/broadcast/repair/retransmission.js';
import { CACHE_SEGMENTS, type SegmentCache } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import type { Streams } from '../../../lib/engine/broadcast/stream/streams.js';
import { MAX_ANSWERED_HELLOS } from '../../../lib/engine/crypto/handshake/answered-hellos.js';
import { MAX_OUTBOX } from '../../../lib/engine/crypto/handshake/handshake-outbox.js';
import type { Handshakes } from '../../../lib/engine/crypto/handshake/handshakes.js';
import { type Initiator, MAX_PENDING, MAX_RECENT_DIALS } from '../../../lib/engine/crypto/handshake/initiator.js';
import { MAX_PREFIXES } from '../../../lib/engine/crypto/handshake/ohai-limits.js';
import { MAX_RECENT_COOKIES } from '../../../lib/engine/crypto/handshake/recent-cookies.js';
import type { SessionTable } from '../../../lib/engine/crypto/session-table.js';
import type { GwyhEngine } from '../../../lib/engine/engine.js';
import { type FailureDetector, MAX_FAILURE_PROBES } from '../../../lib/engine/membership/failure-detector.js';
import type { IndirectProbes } from '../../../lib/engine/membership/indirect-probes.js';
import { MAX_TOMBSTONES, type MemberTable } from '../../../lib/engine/membership/member-table.js';
import type { Membership } from '../../../lib/engine/membership/membership.js';
import type { Suspicions } from '../../../lib/engine/membership/suspicions.js';
import type { ConnectionSetup } from '../../../lib/engine/peers/connection-setup.js';
import { LINKS_PER_FEED } from '../../../lib/engine/peers/link-limits.js';
import type { PeerTable } from '../../../lib/engine/peers/peer-table.js';

/** Throws if the engine's state contradicts itself. Simulations call it after every input. */
export function checkEngine(engine: GwyhEngine): void {
  const { connectionSetup, peers, membership, liveness, dissemination, readiness } = engine['coordinator'];
  checkConnectionSetup(connectionSetup);
  checkPeers(peers);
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
  if (!checkedTables.has(table))
    watchChanges(table, ['enter', 'exit', 'toggle'], () => checkedTables.set(table, undefined));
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

function watchChanges(table: object, methods: string[], onChange: () => void): void {
  for (const name of methods) {
    const change = table[name];
    table[name] = (...args: unknown[]) => {
      onChange();
      return Reflect.apply(change, table, args);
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
  const running = probes['running'];
  for (const { timer } of running.values()) if (!timer.isSet) throw new Error('an indirect probe has no timer');
  for (const peer of probes['peers'].all()) {
    if (peer.isProbed && !running.has(peer.id)) throw new Error('a probed peer has no indirect probe');
  }
}

export function checkDissemination(dissemination: Dissemination): void {
  checkStreams(dissemination.streams);
  checkRepair(dissemination.retransmission);
  checkCache(dissemination.cache);
  checkReassembly(dissemination['receiver'].reassembly);
}

function checkStreams(streams: Streams): void {
  for (const stream of streams.table) {
    if (streams['awake'].has(stream)) continue;
    const isDormant = stream.links.size === 0 && !stream.hasStaleSegments && streams['members'].isLive(stream.id);
    if (!isDormant) throw new Error('sweeps skip a stream that has something to free');
  }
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

export function checkPeers(peers: PeerTable): void {
  let links = 0;
  for (const peer of peers['byId'].values()) {
    if (peer.isLink) links++;
    if (peers['bySession'].get(peer.current.index) !== peer) throw new Error('a current session is not listed');
    if (peer.roles.isFeedActive && !peer.roles.isFeed) throw new Error('active feed was not requested');
    if (!peer.outbox.isEmpty && !peer.isQueued && !peer.paced.isSet) throw new Error('outbox is not scheduled');
  }
  if (links !== peers.links.length) throw new Error('link list does not match the peer roles');
  for (const peer of peers.links) {
    if (!peer.isLink || peers['byId'].get(peer.id) !== peer) throw new Error('link list holds a stale peer');
  }
  if (peers.broadcastLinks.length > LINKS_PER_FEED * peers['context'].options.subscriptions)
    throw new Error('too many links');
  if (peers['bySession'].size > 2 * peers['byId'].size) throw new Error('sessions without a peer');
}

export function checkConnectionSetup(setup: ConnectionSetup): void {
  checkHandshakes(setup.handshakes);
  if (setup['unconfirmed'].size > setup['sessions'].size)
    throw new Error('unconfirmed sessions that are not in the table');
}

export function checkHandshakes(handshakes: Handshakes): void {
  checkInitiator(handshakes['initiator']);
  checkSessions(handshakes['sessions']);
  const [responder, outbox] = [handshakes['responder'], handshakes['outbox']];
  if (responder['limits']['prefixes'].size > MAX_PREFIXES) throw new Error('too many prefixes remembered');
  if (responder['answered']['answered'].size > MAX_ANSWERED_HELLOS) throw new Error('too many Hellos remembered');
  if (responder['recent']['entries'].size > MAX_RECENT_COOKIES) throw new Error('too many cookies remembered');
  const queued = Math.max(outbox.transmits.length, outbox.events.length);
  if (queued > MAX_OUTBOX) throw new Error('outbox too long');
  if (queued === MAX_OUTBOX) throw new Error('handshake output was not taken');
  if (handshakes.drops.payload_too_long > 0) throw new Error('our payload does not fit a handshake');
}

export function countDials(handshakes: Handshakes): number {
  return handshakes['initiator']['byAddress'].size;
}

function checkInitiator(initiator: Initiator): void {
  if (initiator['byAddress'].size > MAX_PENDING) throw new Error('too many pending handshakes');
  if (initiator['byAddress'].size !== initiator['byIndex'].size)
    throw new Error('pending handshakes and indices differ');
  for (const pending of initiator['byAddress'].values()) {
    if (initiator['byIndex'].get(pending.index) !== pending) throw new Error('a pending handshake without its index');
    if (pending.deadline === Infinity) throw new Error('a pending handshake has no deadline');
  }
  if (initiator['dials']['dialledAt'].size > MAX_RECENT_DIALS) throw new Error('too many dials remembered');
}

const unchanged = new WeakMap<SessionTable, boolean>();

/** Scans all sessions only after a change. */
export function checkSessions(table: SessionTable): void {
  const { maxSessions, maxUnconfirmed, maxPerNode } = table['limits'];
  if (table['sessions'].size > maxSessions) throw new Error('more sessions than allowed');
  if (table.unconfirmedCount > maxUnconfirmed) throw new Error('more unconfirmed sessions than allowed');
  if (unchanged.get(table)) return;
  if (!unchanged.has(table)) watchChanges(table, ['add', 'remove'], () => unchanged.set(table, false));
  let slots = 0;
  for (const count of table['perNode'].values()) {
    if (count < 1 || count > maxPerNode) throw new Error('wrong number of sessions for a node');
    slots += count;
  }
  if (slots !== table['sessions'].size) throw new Error('sessions per node do not add up');
  const references = table['headerKeys'].reduce((sum, key) => sum + key.sessions, 0);
  if (references !== table['sessions'].size) throw new Error('header key references do not add up');
  for (const [index, session] of table['sessions']) {
    if (index !== (session.index | 0) || session.isClosed) throw new Error('a closed session in the table');
    if (table['reserved'].has(index)) throw new Error('an index both reserved and in use');
    if (!session.confirmed && !table['unconfirmed'].has(session))
      throw new Error('an unconfirmed session without expiry');
  }
  unchanged.set(table, true);
}
