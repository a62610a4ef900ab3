import { readUint32 } from '../../base/byte-order.js';
import { type Endpoint, formatEndpoint } from '../../base/endpoint.js';
import { MAX_CLUSTER_SIZE } from '../../base/limits.js';
import type { NodeId } from '../../base/node-id.js';
import { randomUnit } from '../../base/random.js';
import sodium from '../../base/sodium.cjs';
import { goTeamKey, handshakeSecret, helloMac, ohaiMac, okBossKey, transcriptHash } from '../key-schedule.js';
import type { Keyring, PreSharedKey } from '../keyring.js';
import { BOX_TAG_BYTES, openInnerBox, type Seal, sealEnvelope, sealInnerBox, startEnvelope } from './envelope.js';
import type { DialResult, HandshakeDrop, HandshakeFailure, HandshakeOptions } from './handshake-events.js';
import {
  encodeCore,
  encodeOkBoss,
  encodeSigned,
  type GoTeam,
  GOTEAM_SECRET_BYTES,
  type Hello,
  HELLO_BYTES,
  MAX_EXTRA_PADDING_BYTES,
  MAX_HELLO_PAYLOAD,
  type Ohai,
  OKBOSS_HEAD_BYTES,
  RESPONDER_RANDOM_BYTES,
} from './handshake-messages.js';
import type { HandshakeOutbox } from './handshake-outbox.js';
import { CLOCK_SET_MS, PendingHandshake } from './pending-handshake.js';
import { createSession } from './session-keys.js';
import { generateKeyPair, sharedSecret, X25519_BYTES } from './x25519.js';

/** Max concurrent dials. Bounds memory (1 kB each) and retransmit bursts; lower values slow a large cluster's join. */
export const MAX_PENDING = 256;
/** Initial retransmission timeout, above a slow round trip. The backoff limits the Hellos sent to dead addresses. */
const RESEND_AFTER_MS = 1_000;
const RESEND_FACTOR = 1.5;
/** If a message waits, so many resends of each step come first, on the scale of the round trip. */
const QUICK_RESENDS = 4;
/** Up to this much is added to each wait, so that nodes started together do not resend together. */
const RESEND_JITTER_MS = 333;
/** Hellos per attempt, at about 0, 1, 2.5, 5 and 9 s. With 30% loss each way, 1 attempt in 30 gets no answer. */
const MAX_HELLOS = 5;
/** Dial timeout per key. Leaves time for an answer to the last Hello. */
const GIVE_UP_MS = 15_000;
/** An OkBoss is sent again for as long as its cookie lives. After that, only a new Hello can help. */
const OKBOSS_RESEND_MS = 10_000;

/** Min time between dials to one address, which limits the traffic to a failing one. */
const REDIAL_AFTER_MS = 5_000;

/** Addresses remembered. When that many were dialled in 5 s, further dials are refused rather than forgotten. */
export const MAX_RECENT_DIALS = 2 * MAX_CLUSTER_SIZE;

/** The side that dials. A packet that fails any check leaves the handshake as it was: the first good one wins. */
export class Initiator {
  private keyring: Keyring;
  private readonly byAddress = new Map<string, PendingHandshake>();
  private readonly byIndex = new Map<number, PendingHandshake>();
  private readonly dials = new RecentDials();

  constructor(
    private readonly options: HandshakeOptions,
    private readonly outbox: HandshakeOutbox,
    private readonly onDeadlineMoved: () => void,
  ) {
    this.keyring = options.keyring;
  }

  get size(): number {
    return this.byAddress.size;
  }

  isAnsweredSince(to: Endpoint, since: number, id: NodeId): boolean {
    const pending = this.byAddress.get(formatEndpoint(to));
    return pending !== undefined && pending.answeredAt > since && pending.remoteId === id;
  }

  /** @param roundTripMs the expected round trip, if a message waits for the session. */
  dial(now: number, to: Endpoint, expectedId: NodeId | undefined, roundTripMs = Infinity): DialResult {
    const pending = new PendingHandshake(to, expectedId, this.keyring.primary, now + GIVE_UP_MS);
    pending.roundTripMs = roundTripMs;
    const former = this.byAddress.get(pending.address);
    if (former !== undefined && !isSuperseded(former, expectedId)) {
      former.occupant = undefined;
      if (expectedId !== undefined) this.dialAgain(now, former, expectedId);
      return 'pending';
    }
    if (former === undefined && this.byAddress.size >= MAX_PENDING) return 'full';
    const refused = this.dials.refuse(now, pending.address);
    // Replacing a pending dial is exempt from the redial limit. Other dials are not, even after an answer from another
    // id, because a copied answer can have any source address.
    if (refused === 'full' || (refused === 'too_soon' && former === undefined)) return refused;
    if (former !== undefined) this.fail(former, 'wrong_id');
    this.dials.add(now, pending.address);
    this.byAddress.set(pending.address, pending);
    this.newHello(now, pending);
    return 'started';
  }

  /** Ends the pending dial to this node, if there is one, without an event. */
  cancel(to: Endpoint, id: NodeId): void {
    const pending = this.byAddress.get(formatEndpoint(to));
    if (pending?.expectedId === id) this.forget(pending);
  }

  /**
   * Sends a Hello at once, to find out who is at an address. Connects to any accepted node but the `occupant`.
   * The caller sets the pace, so neither the backoff nor the redial limit applies.
   */
  hail(now: number, to: Endpoint, occupant: NodeId | undefined): void {
    const former = this.byAddress.get(formatEndpoint(to));
    if (former?.step === 'hello_sent') this.transmitHello(former);
    if (former !== undefined || this.byAddress.size >= MAX_PENDING) return;
    const pending = new PendingHandshake(to, undefined, this.keyring.primary, now + GIVE_UP_MS);
    pending.occupant = occupant;
    this.byAddress.set(pending.address, pending);
    this.newHello(now, pending);
  }

  /** Answers an Ohai with an OkBoss. */
  receiveOhai(now: number, ohai: Ohai, key: PreSharedKey): HandshakeDrop | undefined {
    const pending = this.byIndex.get(ohai.index);
    if (pending === undefined) return 'unknown_handshake';
    if (pending.step !== 'hello_sent') return 'unexpected';
    if (key.id !== pending.key.id) return 'wrong_key';
    if (!sodium.sodium_memcmp(ohai.mac, ohaiMac(key.mac, pending.mac, ohai.signed))) return 'bad_mac';
    if (ohai.nodeId === this.options.nodeId) {
      pending.failure = 'self';
      return 'self';
    }
    if (!this.accepts(pending, ohai.nodeId)) {
      const { to: endpoint, expectedId, failure } = pending;
      if (failure !== 'wrong_id') this.outbox.emit({ type: 'other_answered', endpoint, id: ohai.nodeId, expectedId });
      pending.failure = 'wrong_id';
      return 'wrong_id';
    }
    if (this.isKnown(pending, ohai.nodeId)) return this.endKnown(pending, ohai.nodeId);
    const payload = this.options.payload();
    if (payload.length > MAX_HELLO_PAYLOAD) return 'payload_too_long';
    const shared = new Uint8Array(X25519_BYTES);
    if (!sharedSecret(shared, pending.secretKey, ohai.ephemeral)) return 'low_order';
    const transcript = transcriptHash(this.keyring.prologue, pending.core, pending.mac, ohai.signed);
    pending.secret = handshakeSecret(key.mix, shared, transcript);
    pending.goTeamKey = goTeamKey(pending.secret);
    sodium.sodium_memzero(shared);
    sodium.sodium_memzero(pending.secretKey);

    const envelope = startEnvelope(OKBOSS_HEAD_BYTES + BOX_TAG_BYTES + payload.length, this.options.random);
    encodeOkBoss(envelope.body, ohai, pending.core, payload);
    const boxKey = okBossKey(pending.secret);
    sealInnerBox(envelope.body.subarray(OKBOSS_HEAD_BYTES), envelope.nonce, boxKey);
    sodium.sodium_memzero(boxKey);
    pending.step = 'okboss_sent';
    pending.answeredAt = now;
    pending.failure = 'no_answer';
    pending.remoteId = ohai.nodeId;
    pending.okBoss = sealEnvelope(envelope, key);
    pending.okBossUntil = now + OKBOSS_RESEND_MS;
    pending.delay = RESEND_AFTER_MS;
    pending.quickResends = 0;
    this.sendOkBoss(now, pending);
    return undefined;
  }

  /** Ends the handshake with a session. */
  receiveGoTeam(now: number, goTeam: GoTeam, { key, nonce }: Seal): HandshakeDrop | undefined {
    const pending = this.byIndex.get(goTeam.index);
    if (pending === undefined) return 'unknown_handshake';
    if (pending.step !== 'okboss_sent') return 'unexpected';
    if (key.id !== pending.key.id) return 'wrong_key';
    const opened = openInnerBox(goTeam.box, nonce, pending.goTeamKey);
    if (opened === undefined) return 'bad_box';
    if (this.isKnown(pending, pending.remoteId)) return this.endKnown(pending, pending.remoteId);

    const session = createSession({
      role: 'initiator',
      secret: pending.secret,
      responderRandom: opened.subarray(0, RESPONDER_RANDOM_BYTES),
      initiatorIndex: pending.index,
      responderIndex: readUint32(opened, RESPONDER_RANDOM_BYTES),
      remoteId: pending.remoteId,
      key,
      createdAt: now,
      answeredAfterMs: now - pending.okBossSentAt,
      jitter: randomUnit(this.options.random),
    });
    const payload = opened.slice(GOTEAM_SECRET_BYTES);
    sodium.sodium_memzero(opened);
    if (!this.options.sessions.add(session, now)) {
      session.wipe();
      this.fail(pending, 'table_full');
      return 'table_full';
    }
    this.forget(pending);
    this.outbox.emit({ type: 'established', session, endpoint: pending.to, payload });
    return undefined;
  }

  /**
   * Handles a Hello with this node's id. If it matches a pending dial, the node has probably dialled itself. It may
   * also be a reflection, so the dial fails only if no answer arrives before the next retransmission.
   */
  noticeOwnHello(hello: Hello): void {
    const pending = this.byIndex.get(hello.index);
    if (pending === undefined || pending.step !== 'hello_sent') return;
    if (sodium.sodium_memcmp(pending.core, hello.bytes)) pending.failure = 'self';
  }

  setKeyring(now: number, keyring: Keyring): void {
    this.keyring = keyring;
    for (const pending of this.byAddress.values()) {
      // `timeout` restarts the dial with the primary key.
      if (keyring.positionOf(pending.key.id) < 0) this.schedule(pending, now);
    }
  }

  timeout(now: number): void {
    for (const pending of this.byAddress.values()) if (now >= pending.deadline) this.advance(now, pending);
  }

  deadline(): number {
    let soonest = Infinity;
    for (const pending of this.byAddress.values()) soonest = Math.min(soonest, pending.deadline);
    return soonest;
  }

  /** Aborts all dials without emitting events. */
  wipe(): void {
    for (const pending of this.byAddress.values()) this.forget(pending);
  }

  private accepts({ expectedId, to }: PendingHandshake, id: NodeId): boolean {
    return expectedId === undefined ? (this.options.isKnownNode?.(id, to) ?? true) : id === expectedId;
  }

  /** Whether a dial has reached an existing peer at another address. A second session would look like a move. */
  private isKnown(pending: PendingHandshake, id: NodeId): boolean {
    if (id === pending.occupant) return true;
    return pending.expectedId === undefined && this.options.isPeer?.(id) === true;
  }

  private endKnown(pending: PendingHandshake, id: NodeId): undefined {
    this.forget(pending);
    this.outbox.emit({ type: 'known', endpoint: pending.to, id });
  }

  /**
   * A member is dialled while a handshake with its address is pending: retransmit soon. The backoff alone leaves up to
   * 7 s between two Hellos, in which a healed network goes unnoticed.
   */
  private dialAgain(now: number, pending: PendingHandshake, id: NodeId): void {
    if (pending.failure !== 'no_answer') return;
    // The member may have started at the address since the last Hello.
    if (pending.step === 'hello_sent' && id !== pending.expectedId && !pending.otherIds.includes(id)) {
      pending.otherIds.push(id);
      this.transmitHello(pending);
    }
    pending.hellos = Math.min(pending.hellos, MAX_HELLOS - 1);
    const latest = now + RESEND_AFTER_MS + RESEND_JITTER_MS;
    if (pending.resendAt > latest) this.schedule(pending, latest);
  }

  private advance(now: number, pending: PendingHandshake): void {
    const position = this.keyring.positionOf(pending.key.id);
    // The dial's key was removed, or is no longer primary and the Hello is unanswered.
    if (position < 0 || (position > 0 && pending.step === 'hello_sent')) this.usePrimary(now, pending);
    else if (now >= pending.giveUpAt) this.fail(pending, pending.failure);
    else if (now >= pending.okBossUntil) this.restart(now, pending);
    else if (pending.step === 'okboss_sent') this.sendOkBoss(now, pending);
    else if (pending.failure === 'self') this.fail(pending, 'self');
    else if (this.isClockSet(now, pending)) this.restart(now, pending);
    else if (pending.hellos < MAX_HELLOS + pending.quickResends) this.sendHello(now, pending);
    else this.schedule(pending, Infinity);
  }

  /** Restarts with the primary key. A fallback would let an attacker force the oldest key by dropping Hellos. */
  private usePrimary(now: number, pending: PendingHandshake): void {
    pending.key = this.keyring.primary;
    pending.giveUpAt = now + GIVE_UP_MS;
    this.restart(now, pending);
  }

  /** Whether the wall clock has jumped since the Hello was created, so that its timestamp may be rejected. */
  private isClockSet(now: number, { clockOffset }: PendingHandshake): boolean {
    const { timeLockMs, wallClock } = this.options;
    return timeLockMs > 0 && Math.abs(wallClock() - now - clockOffset) > CLOCK_SET_MS;
  }

  /** Starts over with a new Hello, keeping the dial's deadline. */
  private restart(now: number, pending: PendingHandshake): void {
    this.abandonAttempt(pending);
    this.newHello(now, pending);
  }

  private newHello(now: number, pending: PendingHandshake): void {
    const { nodeId, random, sessions, timeLockMs, wallClock } = this.options;
    const timestamp = timeLockMs === 0 ? 0 : wallClock();
    const { secretKey, publicKey } = generateKeyPair(random);
    pending.step = 'hello_sent';
    pending.secretKey = secretKey;
    pending.index = sessions.reserveIndex();
    pending.clockOffset = timestamp - now;
    pending.core = encodeCore(pending.index, timestamp, nodeId, publicKey);
    pending.mac = helloMac(pending.key.mac, pending.core);
    pending.hellos = 0;
    pending.delay = RESEND_AFTER_MS;
    this.byIndex.set(pending.index, pending);
    this.sendHello(now, pending);
  }

  private sendHello(now: number, pending: PendingHandshake): void {
    this.transmitHello(pending);
    pending.hellos++;
    this.scheduleResend(now, pending);
  }

  private transmitHello(pending: PendingHandshake): void {
    const { random } = this.options;
    random(paddingByte);
    const envelope = startEnvelope(HELLO_BYTES + (paddingByte[0]! & MAX_EXTRA_PADDING_BYTES), random);
    encodeSigned(envelope.body, pending.core, pending.mac);
    this.outbox.transmit({ to: pending.to, datagram: sealEnvelope(envelope, pending.key) });
  }

  private sendOkBoss(now: number, pending: PendingHandshake): void {
    this.outbox.transmit({ to: pending.to, datagram: pending.okBoss });
    // The answer to a quick resend may be that to the first copy.
    if (pending.quickResends === 0 || pending.delay > RESEND_AFTER_MS) pending.okBossSentAt = now;
    this.scheduleResend(now, pending);
  }

  private scheduleResend(now: number, pending: PendingHandshake): void {
    const quickMs = (1.25 * pending.roundTripMs + 1) * 2 ** pending.quickResends;
    if (pending.quickResends < QUICK_RESENDS && quickMs < RESEND_AFTER_MS) {
      pending.quickResends++;
      return this.schedule(pending, now + quickMs);
    }
    this.schedule(pending, now + pending.delay + randomUnit(this.options.random) * RESEND_JITTER_MS);
    pending.delay *= RESEND_FACTOR;
  }

  private schedule(pending: PendingHandshake, at: number): void {
    pending.resendAt = at;
    this.onDeadlineMoved();
  }

  private fail(pending: PendingHandshake, reason: HandshakeFailure): void {
    this.forget(pending);
    this.outbox.emit({ type: 'failed', endpoint: pending.to, expectedId: pending.expectedId, reason });
  }

  private abandonAttempt(pending: PendingHandshake): void {
    pending.wipe();
    this.byIndex.delete(pending.index);
    this.options.sessions.releaseIndex(pending.index);
  }

  private forget(pending: PendingHandshake): void {
    this.abandonAttempt(pending);
    this.byAddress.delete(pending.address);
    this.onDeadlineMoved();
  }
}

/**
 * Whether a new dial should replace a pending one that an unexpected node answered. After a restart at the same
 * address, the old dial would otherwise block the new node until it timed out.
 */
function isSuperseded(pending: PendingHandshake, expectedId: NodeId | undefined): boolean {
  return pending.failure === 'wrong_id' && pending.expectedId !== expectedId;
}

const paddingByte = new Uint8Array(1);

export class RecentDials {
  private readonly dialledAt = new Map<string, number>();

  /** Undefined when the address may be dialled. */
  refuse(now: number, address: string): 'too_soon' | 'full' | undefined {
    for (const [old, at] of this.dialledAt) {
      if (now < at + REDIAL_AFTER_MS) break;
      this.dialledAt.delete(old);
    }
    if (this.dialledAt.has(address)) return 'too_soon';
    return this.dialledAt.size >= MAX_RECENT_DIALS ? 'full' : undefined;
  }

  add(now: number, address: string): void {
    // The oldest come first: an address that is dialled again moves to the end.
    this.dialledAt.delete(address);
    this.dialledAt.set(address, now);
  }
}
