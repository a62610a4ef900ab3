import type { NodeId } from '../../engine/index.js';
import type { HandlerScheduler, ReadyQueue } from '../scheduling/handler-scheduler.js';
import type { Messenger } from '../messaging/messenger.js';
import type { ServedRequest } from './served-request.js';

/** A reply up to this size is always sent, and its handler never waits for room. */
const SMALL_REPLY_BYTES = 16_384;

/** `write()` returns false when this much of its stream is queued. */
const HIGH_WATER_BYTES = 262_144;

/** Room beyond the limit for replies that were not foreseen. Their handlers have run, so dropping them is the last resort. */
const OVERDRAFT_BYTES = 268_435_456;

const SIZE_GAIN = 1 / 8;

/**
 * Keeps replies within the send queue's limit without dropping them. A handler whose replies are usually large starts when
 * there is room for one, and a stream is asked to pause.
 */
export class ReplyQueue implements ReadyQueue {
  debtMs = 0;
  /** Room that is set aside for running handlers. */
  private reservedBytes = 0;
  private readonly reservedFor = new Map<NodeId, number>();
  private readonly deferred = new Map<NodeId, Set<ServedRequest>>();
  private readonly writers = new Map<ServedRequest, (() => void)[]>();

  constructor(
    private readonly messenger: Messenger,
    private readonly scheduler: HandlerScheduler,
    private readonly run: (request: ServedRequest) => void,
  ) {}

  get isOverdrawn(): boolean {
    return this.messenger.queuedBytes >= this.messenger.maxBytes + OVERDRAFT_BYTES;
  }

  /** The requests whose handlers wait for room. */
  get waiting(): ServedRequest[] {
    return [...this.deferred.values()].flatMap(requests => [...requests]);
  }

  /** Runs the handler now, or when there is room for its reply. */
  start(request: ServedRequest): void {
    const { id } = request.from;
    if (request.registration.replyBytes <= SMALL_REPLY_BYTES) return this.run(request);
    if (!this.deferred.has(id) && this.hasRoom(id)) return this.reserveAndRun(request);
    this.deferred.getOrInsertComputed(id, () => new Set()).add(request);
  }

  /** Whether a reply may be queued. Before the overdraft, only a stream that outruns the network is refused. */
  admits(request: ServedRequest, bytes: number): boolean {
    const queued = request.hasReplied ? this.queuedOf(request) : 0;
    return queued + bytes <= SMALL_REPLY_BYTES || (queued < this.messenger.maxBytes / 2 && !this.isOverdrawn);
  }

  firstReplied(request: ServedRequest, bytes: number): void {
    const { registration } = request;
    registration.replyBytes =
      registration.replyBytes === 0 ? bytes : registration.replyBytes + SIZE_GAIN * (bytes - registration.replyBytes);
    this.unreserve(request);
  }

  isWritable(request: ServedRequest): boolean {
    const queued = this.queuedOf(request);
    return queued === 0 || (queued < HIGH_WATER_BYTES && !this.messenger.isCrowded(request.from.id));
  }

  whenWritable(request: ServedRequest): Promise<void> {
    if (request.isOver || this.isWritable(request)) return Promise.resolve();
    const waiting = this.writers.getOrInsertComputed(request, () => []);
    return new Promise(resolve => void waiting.push(resolve));
  }

  /** Must be called when the send queue may have shrunk. */
  resume(): void {
    if (this.writers.size + this.deferred.size === 0) return;
    for (const request of this.writers.keys()) if (this.isWritable(request)) this.resumeWriter(request);
    for (const [id, requests] of this.deferred) {
      for (const request of requests) {
        if (!this.hasRoom(id)) break;
        if (!this.scheduler.isOpen) return this.scheduler.wait(this);
        this.undefer(request);
        this.reserveAndRun(request);
      }
    }
  }

  startNext(): boolean {
    this.resume();
    return this.deferred.size > 0 && !this.scheduler.isOpen;
  }

  remove(request: ServedRequest): void {
    this.unreserve(request);
    if (this.deferred.size > 0) this.undefer(request);
    if (this.writers.size > 0) this.resumeWriter(request);
  }

  private queuedOf({ from, id }: ServedRequest): number {
    return this.messenger.queuedInLane(from.id, -id);
  }

  private hasRoom(id: NodeId): boolean {
    return !this.messenger.isCrowded(id, this.reservedFor.get(id), this.reservedBytes);
  }

  private reserveAndRun(request: ServedRequest): void {
    request.reservedBytes = Math.ceil(request.registration.replyBytes);
    this.reserve(request.from.id, request.reservedBytes);
    this.run(request);
  }

  private unreserve(request: ServedRequest): void {
    if (request.reservedBytes > 0) this.reserve(request.from.id, -request.reservedBytes);
    request.reservedBytes = 0;
  }

  private reserve(id: NodeId, bytes: number): void {
    this.reservedBytes += bytes;
    const sum = (this.reservedFor.get(id) ?? 0) + bytes;
    if (sum > 0) this.reservedFor.set(id, sum);
    else this.reservedFor.delete(id);
  }

  private undefer(request: ServedRequest): void {
    const requests = this.deferred.get(request.from.id);
    if (requests?.delete(request) && requests.size === 0) this.deferred.delete(request.from.id);
  }

  private resumeWriter(request: ServedRequest): void {
    for (const resolve of this.writers.get(request) ?? []) resolve();
    this.writers.delete(request);
  }
}
