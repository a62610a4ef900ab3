import type { Session } from 'socket.io-adapter';
import { decodeEvent, type GwyhNode } from '../../index.js';
import {
  type Answer,
  encodeMessage,
  EVENT_PACKET,
  type MemberId,
  type OperationName,
  type Selection,
} from './messages.js';
import { covers, PacketLog } from './packet-log.js';
import type { QuestionObserver } from './question.js';
import { type Cursor, selects, SessionStore, type SessionToPersist, type Stored } from './session-store.js';

const EXPIRY_INTERVAL_MS = 1_000;

/** Longer than any session id or offset. Clients choose what they send. */
const MAX_ID_LENGTH = 64;

/** Room in a message for everything but a part of a snapshot, bytes. */
const PART_OVERHEAD = 200;

/** The operations of recovery have no namespace, so that servers without recovery ignore them. */
export const NO_NAMESPACE = '';

type Part = [index: number, count: number, bytes: Uint8Array];

export interface RecoverySettings {
  readonly durationMs: number;
  readonly maxBytes: number;
  readonly timeoutMs: number;
}

interface Link {
  tell(name: OperationName, namespace: string, args: unknown[], onError: (error: Error) => void): unknown;
  ask(name: OperationName, namespace: string, args: unknown[], timeoutMs: number, observer: QuestionObserver): void;
  readonly errors: { add(message: string): void };
}

/** What recovery uses of a socket.io socket. */
export interface RecoverableSocket {
  readonly id: string;
  readonly pid: string;
  readonly nsp: { readonly name: string };
  readonly handshake: { readonly auth: { readonly offset?: unknown } };
  readonly conn: { close(): unknown };
  _onclose(reason: string): void;
}

interface Client extends Cursor {
  readonly socket: RecoverableSocket;
}

/**
 * Connection state recovery for one server. A session stays on its client's last server until another asks for it, or
 * until that server closes and hands it to all others. It travels with a version vector, so that the next server adds
 * exactly the packets that the last one had not got.
 */
export class Recovery {
  readonly log: PacketLog;
  private readonly sessions: SessionStore;
  /** Connected clients by private session id. */
  private readonly clients = new Map<string, Client>();
  private readonly pids = new Map<string, string>();
  /** By origin, the clients that have packets of it which this server has yet to get. */
  private readonly clientsAhead = new Map<string, Set<Client>>();
  /** Restored sessions by socket id, while middlewares run. */
  private readonly returning = new Map<string, [Stored, offset: string]>();
  private readonly handovers = new Map<MemberId, Uint8Array[]>();
  private cancelTimer!: () => void;

  constructor(
    private readonly node: GwyhNode,
    private readonly link: Link,
    private readonly settings: RecoverySettings,
  ) {
    this.log = new PacketLog(node, settings.maxBytes);
    this.sessions = new SessionStore(node, this.log, settings.maxBytes);
    this.expire();
  }

  /** Records an operation that is about to run here, and returns the arguments to run it with. A local one has no id. */
  record(name: OperationName, namespace: string, args: unknown[], from: MemberId, id: number | undefined): unknown[] {
    if (name === 'socketsJoin' || name === 'socketsLeave' || name === 'disconnectSockets') {
      const [[rooms, except]] = args as [Selection];
      // Otherwise a client could return to a room that it was removed from.
      this.sessions.deleteIf(stored => selects({ namespace, rooms, except }, stored));
    }
    if (name !== 'emit') return args;
    const [[rooms, except, flags], packet] = args as [Selection, { type: number; id?: number; data: unknown[] }];
    if (packet.type !== EVENT_PACKET || packet.id !== undefined || flags?.volatile) return args;
    const { key, origin } = this.log.add({ namespace, rooms, except, bytes: this.encode(packet.data) }, from, id);
    const skipped = [...except];
    const ahead = this.clientsAhead.get(origin!);
    for (const client of ahead ?? []) {
      if (covers(client.ahead, key)) skipped.push(client.socket.id);
      else ahead!.delete(client);
    }
    return [[rooms, skipped, flags], { ...packet, data: [...packet.data, key] }];
  }

  /** Call it when a socket joins a room. The first time, it returns the data of the packets that the client missed. */
  attach(socket: RecoverableSocket): unknown[][] {
    if (this.pids.has(socket.id)) return [];
    const [stored, offset = socket.handshake.auth.offset] = this.returning.get(socket.id) ?? [];
    this.returning.delete(socket.id);
    // Only now, because packets may have come while middlewares ran.
    const missed = stored ? this.sessions.missedBy(stored, offset as string) : [];
    const own = stored && this.log.vector();
    const ahead = new Map<string, number>();
    for (const [origin, id] of [...(stored?.ahead ?? []), ...(stored?.source?.vector ?? [])])
      if (id > (ahead.get(origin) ?? own!.get(origin) ?? 0)) ahead.set(origin, id);
    const last = missed && (missed.at(-1)?.key ?? offset);
    const client = { socket, position: this.log.end, offset: isId(last) ? last : undefined, ahead };
    this.clients.set(socket.pid, client);
    this.pids.set(socket.id, socket.pid);
    for (const origin of ahead.keys())
      this.clientsAhead.set(origin, (this.clientsAhead.get(origin) ?? new Set()).add(client));
    // The client reconnects, and is then not recovered.
    if (missed === undefined) queueMicrotask(() => socket.conn.close());
    return (missed ?? []).map(({ bytes, key }) => [...(decodeEvent(bytes!).data as unknown[]), key]);
  }

  detach(sid: string): void {
    const client = this.clients.get(this.pids.get(sid)!);
    this.returning.delete(sid);
    if (client === undefined) return;
    this.pids.delete(sid);
    this.clients.delete(client.socket.pid);
    for (const origin of client.ahead.keys()) this.clientsAhead.get(origin)?.delete(client);
  }

  persist(session: SessionToPersist): void {
    const client = this.clients.get(session.pid);
    if (client === undefined) return;
    const { socket, ...cursor } = client;
    const expiresAt = this.node.clock.now() + this.settings.durationMs;
    this.sessions.add({ ...cursor, session, namespace: socket.nsp.name, expiresAt });
  }

  /** Resolves with undefined unless the session and all its packets are available. */
  async restore(namespace: string, pid: string, offset: string): Promise<Session | undefined> {
    if (!isId(pid) || !isId(offset)) return undefined;
    let stored = this.take(namespace, pid);
    let missed = stored && this.sessions.missedBy(stored, offset);
    if (missed && stored!.source) this.link.tell('forgetSession', NO_NAMESPACE, [pid], () => undefined);
    else if (stored === undefined || stored.source) {
      await this.fetch(namespace, pid, offset);
      stored = this.take(namespace, pid);
      missed = stored && this.sessions.missedBy(stored, offset);
    }
    if (missed === undefined) return undefined;
    this.returning.set(stored!.session.sid, [stored!, offset]);
    return { ...stored!.session, missedPackets: [] };
  }

  /** Runs another server's operation. */
  run(name: OperationName, args: unknown[], from: MemberId, answer: Answer | undefined): void {
    let parts: Part[] = [];
    if (name === 'handOver') this.receivePart(this.handovers, from, args as Part);
    else if (name === 'forgetSession' && this.sessions.get(args[0] as string)?.source) {
      this.sessions.delete(args[0] as string);
    } else if (name === 'restoreSession') {
      const [namespace, pid, offset] = args as [string, string, string];
      const stored = this.take(namespace, pid);
      parts = this.split(stored && this.sessions.exportOne(stored, offset));
    }
    answer?.count(parts.length);
    for (const part of parts) answer?.item(part);
  }

  /** Hands the sessions to the other servers. */
  close(): void {
    this.cancelTimer();
    for (const part of this.split(this.sessions.exportAll())) {
      this.link.tell('handOver', NO_NAMESPACE, part, ({ message }) =>
        this.link.errors.add(`The sessions of this server's clients did not reach the other instances. ${message}`),
      );
    }
  }

  private take(namespace: string, pid: string): Stored | undefined {
    const socket = this.clients.get(pid)?.socket;
    // A client may notice that its connection is dead long before the server does. This persists the session.
    // oxlint-disable-next-line no-underscore-dangle -- the name is socket.io's
    if (socket?.nsp.name === namespace) socket._onclose('transport close');
    const stored = this.sessions.get(pid);
    if (stored?.namespace !== namespace) return undefined;
    this.sessions.delete(pid);
    return stored.expiresAt < this.node.clock.now() ? undefined : stored;
  }

  /** Resolves when a server has sent the session, or none has it. */
  private fetch(namespace: string, pid: string, offset: string): Promise<void> {
    let answers: Map<MemberId, Uint8Array[]> | undefined = new Map();
    return new Promise(resolve => {
      this.link.ask('restoreSession', NO_NAMESPACE, [namespace, pid, offset], this.settings.timeoutMs, {
        item: (part, from) => {
          if (answers === undefined || !this.receivePart(answers, from, part as Part) || !this.sessions.get(pid))
            return;
          answers = undefined;
          resolve();
        },
        end: () => resolve(),
      });
    });
  }

  private split(snapshot: Uint8Array = new Uint8Array()): Part[] {
    const size = this.node.maxMessageBytes - PART_OVERHEAD;
    const count = Math.ceil(snapshot.length / size);
    return Array.from({ length: count }, (_, i) => [i, count, snapshot.subarray(i * size, (i + 1) * size)]);
  }

  /** Returns whether the part completed a snapshot. */
  private receivePart(
    partsBySender: Map<MemberId, Uint8Array[]>,
    from: MemberId,
    [index, count, bytes]: Part,
  ): boolean {
    const parts = (index > 0 && partsBySender.get(from)) || [];
    partsBySender.delete(from);
    if (parts.length !== index) return false;
    if (parts.push(bytes) < count) partsBySender.set(from, parts);
    else this.sessions.import(Buffer.concat(parts));
    return parts.length === count;
  }

  private encode(data: unknown[]): Uint8Array | undefined {
    try {
      return encodeMessage('item', data, this.node.maxMessageBytes);
    } catch {
      return undefined;
    }
  }

  private expire(): void {
    const now = this.node.clock.now();
    this.log.expire(this.settings.durationMs);
    this.sessions.deleteIf(({ expiresAt }) => expiresAt < now);
    for (const [origin, clients] of this.clientsAhead) if (clients.size === 0) this.clientsAhead.delete(origin);
    for (const from of this.handovers.keys()) if (!this.log.isActive(from)) this.handovers.delete(from);
    this.cancelTimer = this.node.clock.schedule(now + EXPIRY_INTERVAL_MS, () => this.node.isClosed || this.expire());
  }
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_ID_LENGTH;
}
