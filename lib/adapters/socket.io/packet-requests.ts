import type { GwyhNode } from '../../index.js';
import type { FetchedPackets } from './fetched-packets.js';
import type { MemberId } from './messages.js';
import type { Entry } from './packet-index.js';

/** Every server gets a request, so it stays small. */
const MAX_KEYS = 1_000;

/** One answer can complete thousands of sessions. They resume in turns of about this many packets, a millisecond apart. */
const TURN_PACKETS = 1_000;

/** Resuming a session costs about as much as replaying this many packets. */
const SESSION_PACKETS = 20;

interface Waiter {
  /** It is complete when its holder has settled this many keys. */
  readonly needs: number;
  readonly packets: number;
  readonly bytes: number;
  readonly onSettled: () => void;
}

interface Holder {
  /** The keys that are not settled, oldest first. */
  readonly wanted: Set<string>;
  readonly waiters: Waiter[];
  settled: number;
}

/** Fetches the packets that sessions lack: each once, and with one request at a time for each server that holds them. */
export class PacketRequests {
  private readonly holders = new Map<MemberId, Holder>();
  private readonly ready: Waiter[] = [];
  private waitingBytes = 0;

  /** @param request resolves with the packets of the first keys, or with none if the holder has failed. */
  constructor(
    private readonly node: GwyhNode,
    private readonly fetched: FetchedPackets,
    private readonly maxKeys: number,
    private readonly request: (holder: MemberId, keys: string[]) => Promise<(Entry | null)[]>,
  ) {}

  /**
   * Calls `onSettled` when each packet has been fetched or has failed.
   *
   * @param bytes the memory that the caller keeps until then.
   */
  add(id: MemberId, keys: readonly string[], bytes: number, onSettled: () => void): void {
    if (this.waitingBytes > this.fetched.maxBytes) return onSettled();
    this.waitingBytes += bytes;
    const isIdle = !this.holders.has(id);
    const holder = this.holders.getOrInsertComputed(id, () => ({ wanted: new Set(), waiters: [], settled: 0 }));
    for (const key of keys) holder.wanted.add(key);
    holder.waiters.push({ needs: holder.settled + holder.wanted.size, packets: keys.length, bytes, onSettled });
    if (isIdle) void this.drain(id, holder);
  }

  private async drain(id: MemberId, holder: Holder): Promise<void> {
    const { wanted, waiters } = holder;
    while (wanted.size > 0) {
      const keys = wanted.values().take(Math.min(this.maxKeys, MAX_KEYS)).toArray();
      // oxlint-disable-next-line no-await-in-loop -- one request at a time is the flow control
      const packets = await this.request(id, keys);
      if (packets.length === 0) break;
      for (const [i, packet] of packets.entries()) {
        if (packet !== null) this.fetched.add(packet);
        wanted.delete(keys[i]!);
      }
      holder.settled += packets.length;
      this.release(waiters.splice(0, waiters.findLastIndex(({ needs }) => needs <= holder.settled) + 1));
    }
    this.holders.delete(id);
    this.release(waiters);
  }

  private release(waiters: Waiter[]): void {
    const isIdle = this.ready.length === 0;
    for (const waiter of waiters) this.ready.push(waiter);
    if (isIdle) this.takeTurn();
  }

  private takeTurn(): void {
    let count = 0;
    for (let budget = TURN_PACKETS; budget > 0 && count < this.ready.length; count++)
      budget -= SESSION_PACKETS + this.ready[count]!.packets;
    for (const { bytes, onSettled } of this.ready.splice(0, count)) {
      this.waitingBytes -= bytes;
      onSettled();
    }
    if (this.ready.length > 0) this.node.clock.schedule(this.node.clock.now() + 1, () => this.takeTurn());
  }
}
