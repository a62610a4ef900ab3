import type { PathModel } from '../../../../../lib/testing/index.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';

const LAN_MS = 0.5;
const WAN_MS = 75;
const BUFFER_MS = 50;
const MAX_PAYLOAD_BYTES = 1_472;
/** Datagrams that arrive within one tick are read in one turn of the event loop. */
const TICKS_PER_MS = 16;

interface Link {
  mbits: number;
  sendsUntil: number;
  receivesUntil: number;
}

/** Hosts with links of 1 Gbit/s, on one LAN or in turn in three regions that are 75 ms apart. */
export class Links implements PathModel {
  readonly random: SeededRandom;
  loss = 0;
  /** Overrides the one-way delay of a datagram, in ms. `Infinity` drops it. */
  route: ((from: number, to: number, now: number) => number | undefined) | undefined;
  private readonly links: Link[] = [];

  constructor(
    private readonly isWan: boolean,
    seed: number,
  ) {
    this.random = new SeededRandom(seed);
  }

  of(host: number): Link {
    return (this.links[host] ??= { mbits: 1_000, sendsUntil: 0, receivesUntil: 0 });
  }

  zoneOf(host: number): number {
    return this.isWan ? host % 3 : 0;
  }

  arrival(from: number, to: number, bytes: number, now: number): number {
    const up = this.of(from);
    const down = this.of(to);
    if (bytes > MAX_PAYLOAD_BYTES || Math.max(up.sendsUntil, down.receivesUntil) > now + BUFFER_MS) return Infinity;
    up.sendsUntil = Math.max(now, up.sendsUntil) + bytes / (125 * up.mbits);
    down.receivesUntil = Math.max(now, down.receivesUntil) + bytes / (125 * down.mbits);
    if (this.random.unit() < this.loss) return Infinity;
    const delayMs = this.route?.(from, to, now) ?? (this.zoneOf(from) === this.zoneOf(to) ? LAN_MS : WAN_MS);
    return Math.ceil((Math.max(up.sendsUntil, down.receivesUntil) + delayMs) * TICKS_PER_MS) / TICKS_PER_MS;
  }

  received(_host: number, _bytes: number, now: number): number {
    return now;
  }
}
