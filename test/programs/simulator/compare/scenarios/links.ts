import type { PathModel } from '../../../../../lib/testing/index.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import type { Bottleneck } from './bottleneck.js';

const LAN_MS = 0.5;
const BUFFER_MS = 50;
const MAX_PAYLOAD_BYTES = 1_472;
/** Datagrams that arrive within one tick are read in one turn of the event loop. */
const TICKS_PER_MS = 16;

export interface Geography {
  zoneOf(host: number): number;
  /** The one-way delay between zones. */
  readonly apartMs: number;
}

export const ONE_LAN: Geography = { zoneOf: () => 0, apartMs: 0 };
export const THREE_REGIONS: Geography = { zoneOf: host => host % 3, apartMs: 75 };

interface Link {
  mbits: number;
  sendsUntil: number;
  receivesUntil: number;
}

/** Hosts with links of 1 Gbit/s, and a LAN in each zone. */
export class Links implements PathModel {
  readonly random: SeededRandom;
  loss = 0;
  /** Overrides the one-way delay of a datagram, in ms. `Infinity` drops it. */
  route: ((from: number, to: number, now: number) => number | undefined) | undefined;
  /** The slow link that a datagram has to cross, if any. */
  bottleneckOf: ((from: number, to: number) => Pick<Bottleneck, 'cross'> | undefined) | undefined;
  /** UDP payload that was sent from one zone to another. */
  zoneBytes = 0;
  private readonly links: Link[] = [];

  constructor(
    private readonly geography: Geography,
    seed: number,
  ) {
    this.random = new SeededRandom(seed);
  }

  of(host: number): Link {
    return (this.links[host] ??= { mbits: 1_000, sendsUntil: 0, receivesUntil: 0 });
  }

  zoneOf(host: number): number {
    return this.geography.zoneOf(host);
  }

  arrival(from: number, to: number, bytes: number, now: number): number {
    const isLocal = this.zoneOf(from) === this.zoneOf(to);
    if (!isLocal) this.zoneBytes += bytes;
    const up = this.of(from);
    const down = this.of(to);
    if (bytes > MAX_PAYLOAD_BYTES || Math.max(up.sendsUntil, down.receivesUntil) > now + BUFFER_MS) return Infinity;
    up.sendsUntil = Math.max(now, up.sendsUntil) + bytes / (125 * up.mbits);
    down.receivesUntil = Math.max(now, down.receivesUntil) + bytes / (125 * down.mbits);
    if (this.random.unit() < this.loss) return Infinity;
    const delayMs = this.route?.(from, to, now) ?? (isLocal ? LAN_MS : this.geography.apartMs);
    const crossedAt = this.bottleneckOf?.(from, to)?.cross(bytes, now) ?? now;
    const arrivesAt = Math.max(up.sendsUntil, down.receivesUntil, crossedAt) + delayMs;
    return Math.ceil(arrivesAt * TICKS_PER_MS) / TICKS_PER_MS;
  }

  received(_host: number, _bytes: number, now: number): number {
    return now;
  }
}
