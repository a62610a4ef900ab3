/** What is compared: ours first, then what a Nest team would pick instead. `pipeline` is Nest's handlers without a transport. */
export const TRANSPORTS = ['gwyh', 'redis', 'nats', 'mqtt', 'tcp', 'pipeline'] as const;
export type TransportName = (typeof TRANSPORTS)[number];

/** Measured without Nest. `dgram` is gwyh without offload, and `sealed` is encrypted datagrams without a protocol. */
export const BARE_TRANSPORTS = ['gwyh', 'dgram', 'nats', 'sealed'] as const;
export type BareTransport = (typeof BARE_TRANSPORTS)[number];

export type ClusterTransport = TransportName | BareTransport;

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

/** Those with a broker, which the best of is what ours is measured against. */
export const BROKERS = ['redis', 'nats', 'mqtt'] as const;
export type BrokerName = (typeof BROKERS)[number];

export function isBroker(name: ClusterTransport): name is BrokerName {
  return (BROKERS as readonly string[]).includes(name);
}

/** The npm package that a transport's client needs. */
export const CLIENT_PACKAGES: Partial<Record<TransportName, string>> = {
  redis: 'ioredis',
  nats: '@nats-io/transport-node',
  mqtt: 'mqtt',
};

/** Most listeners of a transport: a TCP client of Nest talks to one server, and is measured with that one everywhere. */
export function mostListeners(name: TransportName): number {
  return name === 'tcp' ? 1 : Infinity;
}

/** What emitters send. The key makes it as long as a cache invalidation is. */
export interface BenchEvent {
  readonly run: number;
  readonly version: number;
  readonly key: string;
  /** On the clock that all processes of a machine share; 0 when nobody wants to know. */
  readonly sentAtUs: number;
}

export const BENCH_PATTERN = 'bench.load';
