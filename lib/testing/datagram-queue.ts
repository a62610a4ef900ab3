import { Timer, TimerHeap } from '../engine/index.js';
import type { Host } from './host.js';

interface Slot {
  readonly timer: Timer;
  from?: Host;
  to?: Host;
  datagram?: Uint8Array;
  /** Whether the receiver's processing delay has already been applied. */
  isReceived?: boolean;
}

/** Datagrams in flight, ordered by arrival time and then by send order. */
export class DatagramQueue extends TimerHeap {
  /** Reused, because a large simulation sends many millions of datagrams. */
  private readonly free: Slot[] = [];

  constructor(private readonly arrive: (from: Host, to: Host, datagram: Uint8Array, isReceived: boolean) => void) {
    super();
  }

  push(at: number, from: Host, to: Host, datagram: Uint8Array, isReceived: boolean): void {
    const slot = this.free.pop() ?? this.createSlot();
    slot.from = from;
    slot.to = to;
    slot.datagram = datagram;
    slot.isReceived = isReceived;
    this.set(slot.timer, at);
  }

  private createSlot(): Slot {
    const timer = new Timer(() => {
      this.arrive(slot.from!, slot.to!, slot.datagram!, slot.isReceived!);
      slot.datagram = undefined;
      this.free.push(slot);
    });
    const slot: Slot = { timer };
    return slot;
  }
}
