export const TRANSPORTS = ['gwyh', 'nats'] as const;
export type TransportName = (typeof TRANSPORTS)[number];
export const TRANSPORT_TITLES: Record<TransportName, string> = { gwyh: 'gwyh', nats: 'NATS' };

export const PATTERN = 'bench.render';
export const REPLICAS = 3;

/** How long a handler blocks its event loop. */
export const WORK_MS = 20;

/** The requests a second that the replicas could answer if a transport took no time. */
export const CAPACITY = (REPLICAS * 1_000) / WORK_MS;

/** The peaks, as multiples of the capacity. */
export const LOADS = [0.5, 1, 2, 5];
/** The load after a peak. */
export const USUAL_LOAD = 0.5;
export const PEAK_SECONDS = 10;

/** The gateway's RxJS `timeout()`. */
export const TIMEOUT_MS = 2_000;

/** Latency is normal once this share of each second's requests is answered this quickly, for this many seconds in a row. */
export const NORMAL = { share: 0.95, ms: 10 * WORK_MS, seconds: 3 };

/** A longer recovery is not awaited. */
export const MAX_RECOVERY_SECONDS = 15;
