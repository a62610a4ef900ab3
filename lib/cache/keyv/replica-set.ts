import { type GwyhNode, GwyhNoHandlerError, type IncomingRequest } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { CACHE_NAMESPACE, digestOf, type MemberId } from '../base/invalidation.js';
import { decodePage, PageWriter } from './pages.js';
import { endsWithin, type Peer, type PeerLink, SILENCE_MS } from './peer.js';
import type { RowTable } from './row-table.js';
import { isLive, type Row } from './row.js';

/** Part of the requests' names, so that replicas with different formats share nothing. */
const FORMAT = 1;

/** After this time without an answer, ms, a request counts as lost. */
export const REQUEST_TIMEOUT_MS = 5_000;

/** Sending a loaded value to all replicas may take this many bytes. A larger one goes only to those that read it. */
const MAX_FAN_OUT_BYTES = 65_536;

export type RequestName = 'push' | 'fetch' | 'sync';

/** A `stranger` has no store of this service. */
export type StreamEnd = 'complete' | 'stranger' | 'failed';

export interface Rows {
  readonly table: RowTable;
  receive(row: Row): void;
  /** The row as others may have it, if they may. */
  offer(row: Row): Row | undefined;
}

/** The other replicas of a service's store. Sends them changes, and exchanges single values with them. */
export class ReplicaSet implements PeerLink {
  /** Stands for the service on the wire. */
  readonly service: string;
  readonly peers = new Map<MemberId, Peer>();
  /** When a replica was last reported down, here or to one that has greeted this one. It may only be cut off. */
  lostAt = -Infinity;
  private readonly fetches = new Map<string, Promise<void>>();

  constructor(
    private readonly node: GwyhNode,
    private readonly rows: Rows,
    /** Called when a replica says that this one has missed changes. */
    onBehind: (member: MemberId) => Promise<unknown>,
  ) {
    this.service = digestOf(`${FORMAT} ${node.instance.service}`).slice(0, 12);
    this.serve('push', async request => {
      if (request.payload.length === 0) await onBehind(request.from.id);
      else this.receive(request.payload, request.from.id);
      request.end();
    });
    this.serve('fetch', request => {
      const page = new PageWriter(node);
      const held = rows.table.peek(JSON.parse(Buffer.from(request.payload).toString()) as string);
      const row = held && rows.offer(held);
      if (row !== undefined) page.add(row);
      request.end(page.encode());
    });
  }

  get responsive(): Peer[] {
    return [...this.peers.values()].filter(peer => !peer.isSilent);
  }

  get hasSilent(): boolean {
    return this.responsive.length < this.peers.size;
  }

  isResponsive(member: MemberId | undefined): boolean {
    return this.peers.get(member!)?.isSilent === false;
  }

  /** Returns the state that this row has replaced, if that is at least version `wanted`, or the row's holder is silent or gone. */
  fallbackFor({ id, holder, replaced }: Row, wanted?: Row): Row | undefined {
    if (replaced?.value === undefined || !isLive(replaced)) return undefined;
    return this.rows.table.lacksValue(id, wanted) && this.isResponsive(holder) ? undefined : replaced;
  }

  /** Resolves when no replica is worth a longer wait for the row. Undefined if there is none to wait for. */
  send(row: Row): Promise<unknown> | undefined {
    const arrivals = [...this.peers.values()].flatMap(peer => peer.send(this.asPushed(row)) ?? []);
    return arrivals.length === 0 ? undefined : cacheInternalsOf(this.node).unlessPaused(Promise.all(arrivals));
  }

  /** Leaves out a loaded value that is too large to send unasked. */
  asPushed(row: Row): Row {
    const isLarge = row.kind === 'loaded' && (row.value?.bytes ?? 0) * this.peers.size > MAX_FAN_OUT_BYTES;
    return isLarge ? { ...row, value: undefined } : row;
  }

  /** Gets the row's value, or a later one. A fetch that is under way may bring an earlier one. */
  async fetch(wanted: Row): Promise<void> {
    await this.fetches.get(wanted.id);
    if (!this.rows.table.lacksValue(wanted.id, wanted)) return;
    const latest = this.rows.table.peek(wanted.id)!;
    await this.fetches.getOrInsertComputed(latest.id, id => this.askFor(latest).finally(() => this.fetches.delete(id)));
  }

  /** Asks the row's holder, and for state the other replicas too, until the value has come. */
  private async askFor(row: Row): Promise<void> {
    const others = row.kind === 'state' ? this.peers.keys() : [];
    for (const member of new Set([row.holder!, ...others])) {
      if (!this.rows.table.lacksValue(row.id, row)) return;
      if (this.peers.get(member)?.isSilent) continue;
      const reply = this.request('fetch', member, Buffer.from(JSON.stringify(row.id))).catch(() => undefined);
      const received = reply.then(page => page && this.receive(page, member));
      if (!(await endsWithin(this.node, SILENCE_MS, received))) this.noteSilence(member);
    }
  }

  noteSilence(member: MemberId): void {
    const peer = this.peers.get(member);
    if (peer === undefined) return;
    peer.isSilent = true;
    // Its answer to the reminder shows when it has recovered.
    peer.fallBehind(this.node.clock.now());
  }

  receive(page: Uint8Array, from: MemberId): void {
    const now = this.node.clock.now();
    const toOwnClock = (sentAt: number): number => this.peers.get(from)?.toOwnClock(sentAt) ?? now;
    for (const row of decodePage(page, from, now, toOwnClock)) this.rows.receive(row);
  }

  isAlive(member: MemberId): boolean {
    return this.node.isRunning && this.node.members().some(({ id }) => id === member);
  }

  /** No name is advertised, because a replica that drains still serves HTTP, and needs the changes. */
  serve(name: RequestName, handler: (request: IncomingRequest) => void | Promise<void>): void {
    const options = { namespace: CACHE_NAMESPACE, advertise: false, answerWhileLeaving: name !== 'sync' };
    cacheInternalsOf(this.node).serveReserved(this.nameOf(name), handler, options);
  }

  stream(member: MemberId, payload: Uint8Array, next: (reply: Uint8Array) => void): Promise<StreamEnd> {
    return new Promise(resolve => {
      const error = (cause: Error): void => resolve(cause instanceof GwyhNoHandlerError ? 'stranger' : 'failed');
      const observer = { next, error, complete: () => resolve('complete') };
      this.node.requestStream(this.nameOf('sync'), payload, observer, optionsFor(member));
    });
  }

  async request(name: RequestName, member: MemberId, payload: Uint8Array): Promise<Uint8Array> {
    return (await this.node.request(this.nameOf(name), payload, optionsFor(member))).payload;
  }

  private nameOf(name: RequestName): string {
    return `store ${name} ${this.service}`;
  }
}

function optionsFor(member: MemberId): { namespace: string; member: MemberId; timeoutMs: number } {
  return { namespace: CACHE_NAMESPACE, member, timeoutMs: REQUEST_TIMEOUT_MS };
}
