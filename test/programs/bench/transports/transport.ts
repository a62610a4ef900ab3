export const TRANSPORTS = ['gwyh', 'nats'] as const;
export type TransportName = (typeof TRANSPORTS)[number];

/** Measured without Nest. `dgram` is gwyh without offload, and `sealed` is encrypted datagrams without a protocol. */
export const BARE_TRANSPORTS = ['gwyh', 'dgram', 'nats', 'sealed'] as const;
export type BareTransport = (typeof BARE_TRANSPORTS)[number];

export type ClusterTransport = TransportName | BareTransport;

/** `large` events carry a list of 8 kB. Each `group` event goes to only one of the listeners. */
export const EVENT_KINDS = ['small', 'large', 'group'] as const;
export type EventKind = (typeof EVENT_KINDS)[number];

/** A worker's own address, and that of the broker or peer to connect to. */
export interface Addresses {
  readonly local: string;
  readonly host: string;
  readonly port: number;
}

/** The argument of a worker process, as JSON. */
export interface WorkerSetup extends Addresses {
  readonly transport: ClusterTransport;
  readonly hasNest: boolean;
  readonly kind: EventKind;
}

export interface Emitter {
  /** The port that listeners connect to; 0 with a broker. */
  readonly port: number;
  /** Whether this many listeners are connected, as far as the emitter can know. */
  reaches(listeners: number): boolean;
  emit(run: number, version: number, sentAtUs: number): void;
  /** Waits for the transport to accept the events so far. */
  accepted(): Promise<unknown> | undefined;
}

export type OnEvent = (run: number, version: number, sentAtUs: number) => void;

/** Reads the metrics of a gwyh listener. Empty for other transports. */
export type ReadMetrics = () => Record<string, number>;

/** What emitters send. The key makes it as long as a cache invalidation is. */
export interface BenchEvent {
  readonly run: number;
  readonly version: number;
  readonly key: string;
  /** On the clock that all processes of a machine share; 0 when nobody wants to know. */
  readonly sentAtUs: number;
  readonly rows?: readonly object[];
}

export const BENCH_PATTERN = 'bench.load';
