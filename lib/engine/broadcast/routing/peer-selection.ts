import { type RandomFill, randomUint32 } from '../../base/random.js';
import { ForwardingMode } from '../../wire/frame.js';
import { MIN_COMPARISONS } from '../stream/arrival-times.js';
import type { StreamLink } from '../stream/origin-stream.js';

/** Arrival times of one eager peer's copies by slot, ms; NaN where none arrived. */
export type Arrivals = ArrayLike<number>;

/**
 * Pruned links that send IHAVEs, plus one per threshold that the retransmission ratio reaches. With none, a loss on the
 * only eager link can go unnoticed until the stream pauses.
 */
export const LAZY_PEERS = 1;
export const EXTRA_LAZY_PEER_THRESHOLDS = [0.01, 0.05] as const;

/** Penalty that ranks a peer last if it gets the stream from this node, ms. */
const DEPENDENT_COST_MS = 10_000;

/** Choices between trials of another lazy link. Trades IHAVE traffic against finding better links. */
export const PROBE_CHOICES = 4;

/** Advantage that another link needs to replace a lazy one, ms. */
const LAZY_HYSTERESIS_MS = 3;

/**
 * Chooses eager peers greedily: the earliest on average, then those that save the most additional time. A missing copy
 * costs `repairMs`, so a second peer is kept only where jitter or loss makes it useful. Returns indices into `times`,
 * best first.
 *
 * @param worthMs min mean saving of each additional peer; `-Infinity` keeps `max` peers.
 */
export function chooseEagerPeers(
  times: readonly (Arrivals | undefined)[],
  slots: readonly number[],
  repairMs: number,
  worthMs: number,
  max: number,
): number[] {
  const best = slots.map(slot => earliest(times, slot) + repairMs);
  const chosen: number[] = [];
  while (chosen.length < Math.min(max, times.length)) {
    const savings = times.map((peer, i) => (chosen.includes(i) ? -Infinity : averageSaving(peer, slots, best)));
    const leader = savings.indexOf(Math.max(...savings));
    if (chosen.length > 0 && savings[leader]! < worthMs) break;
    chosen.push(leader);
    for (let i = 0; i < slots.length; i++) {
      const at = times[leader]?.[slots[i]!] ?? NaN;
      if (at < best[i]!) best[i] = at;
    }
  }
  return chosen;
}

function earliest(times: readonly (Arrivals | undefined)[], slot: number): number {
  const arrivals = times.map(peer => peer?.[slot] ?? NaN).filter(Number.isFinite);
  return arrivals.length === 0 ? 0 : Math.min(...arrivals);
}

function averageSaving(peer: Arrivals | undefined, slots: readonly number[], best: readonly number[]): number {
  if (peer === undefined || slots.length === 0) return 0;
  let saved = 0;
  for (let i = 0; i < slots.length; i++) {
    const at = peer[slots[i]!]!;
    if (at < best[i]!) saved += best[i]! - at;
  }
  return saved / slots.length;
}

/**
 * Assigns modes to pruned links. Those that would retransmit fastest are lazy, as is one on trial; the rest are silent.
 * `choices` counts the choices so far, and `repairedRatio` is the ratio of retransmitted segments.
 */
export function chooseLazyPeers(
  pruned: StreamLink[],
  choices: number,
  repairedRatio: number,
  random: RandomFill,
): [link: StreamLink, mode: ForwardingMode][] {
  pruned.sort((a, b) => repairCostMs(a) - repairCostMs(b));
  const isProbe = choices % PROBE_CHOICES === 1;
  const lazyCount = LAZY_PEERS + EXTRA_LAZY_PEER_THRESHOLDS.filter(ratio => repairedRatio >= ratio).length;
  const others = pruned.length - lazyCount;
  const probe = isProbe && others > 0 ? lazyCount + (randomUint32(random) % others) : -1;
  return pruned.map((link, i) => {
    const isProbed = isProbe
      ? i === probe
      : link.receiveMode === ForwardingMode.lazy && (link.comparison?.count ?? 0) < MIN_COMPARISONS;
    return [link, i < lazyCount || isProbed ? ForwardingMode.lazy : ForwardingMode.silent];
  });
}

/** Estimated retransmission delay over a pruned link, with penalty and hysteresis, ms. */
function repairCostMs(link: StreamLink): number {
  const { comparison, receiveMode, isIndependent } = link;
  const roundTripMs = link.peer.roundTrip.smoothedMs ?? Infinity;
  const reluctance =
    (isIndependent ? 0 : DEPENDENT_COST_MS) - (receiveMode === ForwardingMode.lazy ? LAZY_HYSTERESIS_MS : 0);
  return (comparison?.behindMs ?? 0) + roundTripMs + reluctance;
}
