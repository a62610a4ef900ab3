import { Bottleneck } from '../scenarios/bottleneck.js';
import type { Links } from '../scenarios/links.js';
import { RateLimiter } from '../scenarios/rate-limiter.js';
import type { LimitPlan, NetworkPlan } from './plan.js';

const DOWNLINK_BUFFER_MS = 100;

/** Returns a function that draws the one-way delay of each datagram. */
export function delaysOf(links: Links, plan: NetworkPlan): (from: number, to: number, now: number) => number {
  const { random } = links;
  const lastArrivals: number[][] = [];
  return (from, to, now) => {
    const pathMs = plan.localMs + (links.zoneOf(from) === links.zoneOf(to) ? 0 : plan.apartMs);
    const arrivals = (lastArrivals[from] ??= []);
    const earliest = plan.isJitterQueued ? (arrivals[to] ?? 0) : 0;
    arrivals[to] = Math.max(earliest, now + pathMs + plan.jitterMs * random.unit());
    const behindMs = random.unit() < plan.reordering ? plan.reorderingMs : 0;
    return arrivals[to] - now + behindMs;
  };
}

export function limitListeners(links: Links, rates: readonly number[]): void {
  const downlinks = rates.map(bytesPerSecond => new Bottleneck(bytesPerSecond, DOWNLINK_BUFFER_MS));
  links.bottleneckOf = (_from, to) => downlinks[to];
}

export function limitEmitters(links: Links, plan: LimitPlan, isEmitter: (host: number) => boolean): void {
  const { place, type, bytesPerSecond, bufferBytes } = plan;
  const limits: Pick<Bottleneck, 'cross'>[] = [];
  links.bottleneckOf = (from, to) => {
    if (!isEmitter(from) || (place === 'shared' && isEmitter(to))) return undefined;
    return (limits[place === 'shared' ? 0 : from] ??=
      type === 'policer'
        ? new RateLimiter(bytesPerSecond, bufferBytes)
        : new Bottleneck(bytesPerSecond, (1_000 * bufferBytes) / bytesPerSecond));
  };
}
