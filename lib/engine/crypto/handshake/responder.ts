import { ADDRESS_BYTES, writeAddress } from '../../base/address-bytes.js';
import { writeUint64 } from '../../base/byte-order.js';
import type { Endpoint } from '../../base/endpoint.js';
import type { NodeId } from '../../base/node-id.js';
import { put } from '../../base/put.js';
import { randomUnit } from '../../base/random.js';
import sodium from '../../base/sodium.cjs';
import {
  cookieMac,
  goTeamKey,
  handshakeSecret,
  helloMac,
  ohaiMac,
  okBossKey,
  transcriptHash,
} from '../key-schedule.js';
import type { PreSharedKey } from '../keyring.js';
import { AnsweredHellos, MAX_ANSWERED_HELLOS } from './answered-hellos.js';
import { COOKIE_LIFETIME_MS, type CookieEpoch, CookieEpochs } from './cookie.js';
import { BOX_TAG_BYTES, openInnerBox, type Seal, sealEnvelope, sealInnerBox, startEnvelope } from './envelope.js';
import type { HandshakeDrop, HandshakeOptions } from './handshake-events.js';
import {
  encodeGoTeam,
  encodeSigned,
  encodeSignedOhai,
  GOTEAM_HEAD_BYTES,
  GOTEAM_SECRET_BYTES,
  type Hello,
  MAX_HELLO_PAYLOAD,
  OHAI_BYTES,
  type OkBoss,
  RESPONDER_RANDOM_BYTES,
} from './handshake-messages.js';
import type { HandshakeOutbox } from './handshake-outbox.js';
import { OhaiLimits } from './ohai-limits.js';
import { MAX_GOTEAM_RESENDS, RecentCookies } from './recent-cookies.js';
import { createSession, uint32Bytes } from './session-keys.js';
import { sharedSecret, X25519_BYTES } from './x25519.js';

const MAX_RECENT_INITIATORS = 16;

/** The dialled side. Keeps no handshake state until an OkBoss has proved both address and key. */
export class Responder {
  /** How far the last Hello dropped as `clock_skew` was off. */
  lastSkewMs = 0;
  /** When the Hellos of the latest initiators were answered. No handshake depends on it. */
  readonly answeredAt = new Map<NodeId, number>();

  private readonly epochs: CookieEpochs;
  private readonly limits = new OhaiLimits();
  private readonly answered = new AnsweredHellos();
  /** By source address and Hello. Without the address, a copy from elsewhere could keep the real Hello unanswered. */
  private readonly ohaiSentAt = new Map<string, number>();
  private readonly recent = new RecentCookies();
  private readonly address = new Uint8Array(ADDRESS_BYTES);
  private readonly sentAt = new Uint8Array(8);

  constructor(
    private readonly options: HandshakeOptions,
    private readonly outbox: HandshakeOutbox,
  ) {
    this.epochs = new CookieEpochs(options.random);
  }

  /** Answers a Hello with an Ohai. Cheapest checks first; only an answered Hello leaves a trace. */
  receiveHello(now: number, from: Endpoint, hello: Hello, { key, nonce }: Seal): HandshakeDrop | undefined {
    if (!sodium.sodium_memcmp(hello.mac, helloMac(key.mac, hello.bytes))) return 'bad_mac';
    if (hello.nodeId === this.options.nodeId) return 'self';
    if (!this.isWithinClockSkewLimit(hello.timestamp)) return 'clock_skew';
    if (!writeAddress(from, this.address)) return 'bad_address';
    if (this.answered.has(now, nonce, this.address)) return 'replayed';
    const dial = this.address.toHex() + hello.mac.toHex();
    if (this.isDuplicate(this.ohaiSentAt.get(dial), now)) return 'duplicate';
    const limit = this.limits.refuse(now, this.address);
    if (limit !== undefined) return limit;

    this.answered.add(nonce, this.address);
    put(this.ohaiSentAt, dial, now, MAX_ANSWERED_HELLOS);
    put(this.answeredAt, hello.nodeId, now, MAX_RECENT_INITIATORS);
    const epoch = this.epochs.issue(now);
    writeUint64(this.sentAt, 0, Math.floor(now));
    const cookie = this.makeCookie(epoch, this.sentAt, hello.mac);
    const signed = this.signedOhai(epoch, hello.index, this.sentAt, cookie);
    const envelope = startEnvelope(OHAI_BYTES, this.options.random);
    encodeSigned(envelope.body, signed, ohaiMac(key.mac, hello.mac, signed));
    this.outbox.transmit({ to: from, datagram: sealEnvelope(envelope, key) });
    return undefined;
  }

  /** Creates a session from an OkBoss. The cookie is verified before any expensive step. */
  receiveOkBoss(now: number, from: Endpoint, okBoss: OkBoss, { key, nonce }: Seal): HandshakeDrop | undefined {
    const age = Math.floor(now) - okBoss.sentAt;
    if (!(age >= 0 && age < COOKIE_LIFETIME_MS)) return 'stale';
    const epoch = this.epochs.find(now, okBoss.epoch);
    if (epoch === undefined) return 'unknown_epoch';
    if (!writeAddress(from, this.address)) return 'bad_address';
    const { core } = okBoss;
    const mac = helloMac(key.mac, core.bytes);
    const cookie = this.makeCookie(epoch, okBoss.sentAtBytes, mac);
    if (!sodium.sodium_memcmp(okBoss.cookie, cookie)) return 'bad_cookie';
    // From here on: the sender holds the key, and packets to its address reach it.
    const recent = this.recent.find(now, cookie);
    if (recent !== undefined) {
      if (!this.options.sessions.has(recent.session)) return 'session_gone';
      if (recent.resends >= MAX_GOTEAM_RESENDS) return 'resend_limited';
      recent.resends++;
      this.options.sessions.renew(recent.session, now);
      if (this.isDuplicate(recent.sentAt, now)) return 'duplicate';
      recent.sentAt = now;
      this.outbox.transmit({ to: from, datagram: recent.goTeam });
      return undefined;
    }
    if (!this.options.sessions.hasCapacity(core.nodeId)) return 'table_full';
    const ourPayload = this.options.payload();
    if (ourPayload.length > MAX_HELLO_PAYLOAD) return 'payload_too_long';

    const shared = new Uint8Array(X25519_BYTES);
    if (!sharedSecret(shared, epoch.ephemeral.secretKey, core.ephemeral)) return 'low_order';
    const signed = this.signedOhai(epoch, core.index, okBoss.sentAtBytes, cookie);
    const transcript = transcriptHash(this.options.keyring.prologue, core.bytes, mac, signed);
    const secret = handshakeSecret(key.mix, shared, transcript);
    sodium.sodium_memzero(shared);
    const boxKey = okBossKey(secret);
    const payload = openInnerBox(okBoss.box, nonce, boxKey);
    sodium.sodium_memzero(boxKey);
    const dropped =
      payload === undefined ? 'bad_box' : this.accept(now, from, okBoss, key, secret, payload, ourPayload);
    sodium.sodium_memzero(secret);
    return dropped;
  }

  /** Whether only a clock explains the last `clock_skew`. A Hello that has waited to be read looks like one from a slow clock. */
  isSkewCertain(waitedMs: number): boolean {
    return this.lastSkewMs > 0 || -this.lastSkewMs - waitedMs > this.options.timeLockMs;
  }

  timeout(now: number): void {
    this.epochs.timeout(now);
    this.recent.timeout(now);
  }

  deadline(): number {
    return this.epochs.deadline();
  }

  wipe(): void {
    this.epochs.timeout(Infinity);
  }

  /** Whether a retransmission has arrived before that answer left, so that it shows no loss. */
  private isDuplicate(answeredAt: number | undefined, now: number): boolean {
    return answeredAt !== undefined && now - answeredAt < (this.options.unreadMs?.(now) ?? 0);
  }

  private accept(
    now: number,
    from: Endpoint,
    okBoss: OkBoss,
    key: PreSharedKey,
    secret: Uint8Array,
    payload: Uint8Array,
    ourPayload: Uint8Array,
  ): HandshakeDrop | undefined {
    const { sessions, random } = this.options;
    // Fresh for every accepted OkBoss: without it a replay would make the same keys again.
    const responderRandom = new Uint8Array(RESPONDER_RANDOM_BYTES);
    random(responderRandom);
    const responderIndex = sessions.reserveIndex();
    const session = createSession({
      role: 'responder',
      secret,
      responderRandom,
      initiatorIndex: okBoss.core.index,
      responderIndex,
      remoteId: okBoss.core.nodeId,
      key,
      createdAt: now,
      answeredAfterMs: now - okBoss.sentAt,
      jitter: randomUnit(random),
    });
    if (!sessions.add(session, now)) {
      session.wipe();
      return 'table_full';
    }
    const envelope = startEnvelope(GOTEAM_HEAD_BYTES + BOX_TAG_BYTES + GOTEAM_SECRET_BYTES + ourPayload.length, random);
    encodeGoTeam(envelope.body, okBoss.core.index, responderRandom, uint32Bytes(responderIndex), ourPayload);
    const boxKey = goTeamKey(secret);
    sealInnerBox(envelope.body.subarray(GOTEAM_HEAD_BYTES), envelope.nonce, boxKey);
    sodium.sodium_memzero(boxKey);
    const datagram = sealEnvelope(envelope, key);
    this.recent.add(now, okBoss.cookie, session, datagram);
    this.outbox.transmit({ to: from, datagram });
    this.outbox.emit({ type: 'established', session, endpoint: from, payload });
    return undefined;
  }

  /** The cookie for a Hello from `address`. Recomputed, not remembered, when the OkBoss echoes it. */
  private makeCookie(epoch: CookieEpoch, sentAt: Uint8Array, mac: Uint8Array): Uint8Array {
    return cookieMac(epoch.cookieKey, this.address, Uint8Array.of(epoch.number), sentAt, mac);
  }

  private signedOhai(epoch: CookieEpoch, index: number, sentAt: Uint8Array, cookie: Uint8Array): Uint8Array {
    return encodeSignedOhai(epoch.number, index, sentAt, this.options.nodeId, epoch.ephemeral.publicKey, cookie);
  }

  private isWithinClockSkewLimit(timestamp: number): boolean {
    if (this.options.timeLockMs === 0) return true;
    this.lastSkewMs = timestamp - this.options.wallClock();
    return Math.abs(this.lastSkewMs) <= this.options.timeLockMs;
  }
}
