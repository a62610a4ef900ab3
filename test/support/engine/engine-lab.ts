import assert from 'node:assert/strict';
import { decode } from '@msgpack/msgpack';
import { Dissemination } from '../../../lib/engine/broadcast/dissemination.js';
import { Mesh } from '../../../lib/engine/broadcast/fan-out/mesh.js';
import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { Handshakes } from '../../../lib/engine/crypto/handshake/handshakes.js';
import { createSession } from '../../../lib/engine/crypto/handshake/session-keys.js';
import type { SessionRole } from '../../../lib/engine/crypto/session.js';
import { SessionTable } from '../../../lib/engine/crypto/session-table.js';
import { EngineContext } from '../../../lib/engine/context/engine-context.js';
import { ENGINE_DEFAULTS, type EngineOptions } from '../../../lib/engine/context/engine-options.js';
import type { Endpoint } from '../../../lib/engine/base/endpoint.js';
import type { NodeId } from '../../../lib/engine/base/node-id.js';
import type { MemberTable } from '../../../lib/engine/membership/member-table.js';
import { OwnRecord } from '../../../lib/engine/membership/own-record.js';
import type { Peer } from '../../../lib/engine/peers/peer.js';
import { PeerTable } from '../../../lib/engine/peers/peer-table.js';
import { Transmits } from '../../../lib/engine/peers/transmits.js';
import { MessagePackReader } from '../../../lib/engine/wire/message-pack-reader.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { pack } from './insider.js';

const keyring = Keyring.derive('lab', [new Uint8Array(32).fill(7)]);

/** A node id that sorts by its number. */
export function idOf(number: number): NodeId {
  return number.toString(16).padStart(8, '0').padEnd(32, '0');
}

export function observerIdOf(number: number): NodeId {
  return idOf(number).slice(0, 24).padEnd(32, 'f');
}

export function endpointOf(number: number): Endpoint {
  return { address: `10.0.${number >> 8}.${number & 255}`, port: 6969 };
}

export function engineOptions(overrides: Partial<EngineOptions> = {}): EngineOptions {
  return {
    id: idOf(0x80),
    zone: 'here',
    keyring,
    bound: () => undefined,
    advertised: undefined,
    ...ENGINE_DEFAULTS,
    random: new SeededRandom(1).fill,
    wallClock: () => 1_700_000_000_000,
    ...overrides,
  };
}

/** An engine context and peers with real sessions, for testing single components. */
export class EngineLab {
  readonly context: EngineContext;
  readonly sessions: SessionTable;
  readonly peers: PeerTable;
  /** Peers whose service timer fired, in order. */
  readonly serviced: Peer[] = [];
  private secrets = 0;
  private ownHandshakes: Handshakes | undefined;
  private ownTransmits: Transmits | undefined;

  constructor(overrides: Partial<EngineOptions> = {}, onService?: (peer: Peer, now: number) => void) {
    this.context = new EngineContext(engineOptions(overrides));
    this.sessions = new SessionTable(this.context.options.random);
    this.sessions.setKeyring(keyring);
    const service = (peer: Peer, now: number) => {
      this.serviced.push(peer);
      onService?.(peer, now);
    };
    this.peers = new PeerTable(this.context, this.sessions, { serviceDue: service, linkAdded: () => undefined });
  }

  createDissemination(table: MemberTable, boot: number): Dissemination {
    const { context, peers } = this;
    const mesh = new Mesh(context, peers, { table, self: new OwnRecord(context.options, boot) }, this.handshakes);
    return new Dissemination(context, peers, table, boot, 0, mesh);
  }

  /** Nobody answers them. They draw their own random bytes, so that a dial changes no other choice. */
  get handshakes(): Handshakes {
    const { id: nodeId, wallClock } = this.context.options;
    const options = { nodeId, keyring, wallClock, sessions: this.sessions, payload: () => new Uint8Array() };
    return (this.ownHandshakes ??= new Handshakes({ ...options, random: new SeededRandom(2).fill }));
  }

  get transmits(): Transmits {
    return (this.ownTransmits ??= new Transmits(this.context, this.peers, this.handshakes));
  }

  /** A session as a handshake leaves it. */
  session(remoteId: NodeId, now = 0, role: SessionRole = 'initiator', answeredAfterMs = 0) {
    const index = this.sessions.reserveIndex();
    const session = createSession({
      role,
      secret: new Uint8Array(64).fill(++this.secrets),
      responderRandom: new Uint8Array(32),
      initiatorIndex: role === 'initiator' ? index : 1,
      responderIndex: role === 'initiator' ? 1 : index,
      remoteId,
      key: keyring.primary,
      createdAt: now,
      answeredAfterMs,
      jitter: 0.5,
    });
    this.sessions.add(session, now);
    return session;
  }

  /** Adds a peer with a session, optionally as a link. */
  meet(
    number: number,
    {
      now = 0,
      zone = 'here',
      isSubscriber = false,
      id = idOf(number),
      endpoint = endpointOf(number),
      answeredAfterMs = 0,
    } = {},
  ): Peer {
    const session = this.session(id, now, 'initiator', answeredAfterMs);
    const peer = this.peers.attach(session, endpoint, zone, now);
    peer.roles.isSubscriber = isSubscriber;
    this.peers.refreshLink(peer);
    return peer;
  }

  /** Fires timers up to then, each at its own time. */
  advanceTo(until: number): void {
    const { timers } = this.context;
    while (timers.deadline() <= until) timers.fireDue(timers.deadline());
  }
}

/** Tells the listener of each call of a part's method, which still runs. */
export function tap(part: object, method: string, listener: (...args) => unknown): void {
  const original = part[method].bind(part);
  part[method] = (...args) => {
    listener(...args);
    return original(...args);
  };
}

/** Holds members of a real part at values that would take long to reach. Fails if the part has no such member. */
export function pin(part: object, members: object): void {
  for (const [name, value] of Object.entries(members)) {
    assert.ok(name in part, `${part.constructor.name} has no member "${name}".`);
    Object.defineProperty(part, name, { value, configurable: true, writable: true });
  }
}

/** Takes the frames that wait for a peer, decoded by the library. */
export function framesTo(peer: Peer): unknown[][] {
  const frames: unknown[][] = [];
  for (let frame = peer.outbox.shift(Infinity, true); frame !== undefined; frame = peer.outbox.shift(Infinity, true)) {
    frames.push(decode(frame) as unknown[]);
  }
  return frames;
}

/** A reader positioned after the frame's type, as a frame handler receives it. */
export function frameReader(frame: unknown[]): { reader: MessagePackReader; length: number } {
  const reader = new MessagePackReader();
  reader.reset(pack(frame));
  const length = reader.array();
  reader.uint();
  return { reader, length };
}
