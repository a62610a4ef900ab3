import { spreadText } from '../../report/text.js';

export const TRAFFIC = { replicas: 24, reads: 240, pages: 100, pageBytes: 100_000, pauseMs: 50 };
export const HEAP_MB = 512;
export const STORE_BYTES = 100_000_000;
export const KEY_COUNTS = [1_000, 100_000];

export interface Traffic {
  readonly loads: number;
  /** All datagrams of all replicas, including their heartbeats. */
  readonly sentBytes: number;
  /** The values alone: with Redis, each hit and each load moves its page once. */
  readonly redisBytes: number;
}

export interface ReplicaStatus {
  readonly longestTurnMs: number;
  readonly readyMs: number;
  readonly keysHeld: number;
}

export interface Join {
  readonly keys: number;
  readonly source: ReplicaStatus;
  readonly joiner: ReplicaStatus;
}

export interface StoreResult {
  readonly runs: readonly { readonly traffic: Traffic; readonly joins: readonly Join[] }[];
}

export function joinsOf({ runs }: StoreResult, keys: number): Join[] {
  return runs.flatMap(({ joins }) => joins.filter(join => join.keys === keys));
}

export const JOIN_METHOD = `A replica copies ${STORE_BYTES / 1e6} MB of state from another, each with a heap of ${HEAP_MB} MB.`;

export const JOIN_COLUMNS = ['Keys', 'Copy, ms', "Source's longest turn, ms", "Joiner's longest turn, ms"];

export function joinCells(result: StoreResult): string[][] {
  return KEY_COUNTS.map(keys => {
    const spread = (figure: (each: Join) => number): string => spreadText(joinsOf(result, keys).map(figure));
    return [
      keys.toLocaleString('en'),
      spread(({ joiner }) => joiner.readyMs),
      spread(({ source }) => source.longestTurnMs),
      spread(({ joiner }) => joiner.longestTurnMs),
    ];
  });
}

export function trafficText({ runs }: StoreResult): string {
  const { replicas, reads, pageBytes } = TRAFFIC;
  const sent = spreadText(runs.map(({ traffic }) => traffic.sentBytes / 1e6));
  const withRedis = runs[0]!.traffic.redisBytes / 1e6;
  return `For ${reads} reads of ${pageBytes / 1e3} kB pages, ${replicas} simulated replicas send ${sent} MB. Redis would move ${withRedis} MB.`;
}
