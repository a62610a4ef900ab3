import type { Strategy } from '../../engine/index.js';
import type { GwyhLogger } from '../../shared/index.js';
import type { DatagramNetwork } from '../network/datagram-network.js';
import type { Tags } from './tags.js';

/**
 * Options of a {@link GwyhNode}. An omitted option is read from its environment variable (`maxMessageBytes` from
 * `GWYH_MAX_MESSAGE_BYTES`, and so on), or else has its default. {@link GwyhNodeOptionsInput} also accepts strings.
 */
export interface GwyhNodeOptions {
  /**
   * Address to bind: `host:port`, `[IPv6]:port` or `:port`. Port 0 selects a free port. Default: `127.0.0.1:6969`
   * without keys, `0.0.0.0:6969` with keys, and a free port while 6969 is taken.
   */
  bind?: string;
  /**
   * 1 to 8 pre-shared keys. The first starts handshakes; all are accepted. Each is `hex:` or `base64:` followed by 32
   * bytes, or a passphrase of at least 16 characters (stretched with Argon2id). Required to bind anything but loopback,
   * and to start with `NODE_ENV=production`.
   * Environment: `GWYH_KEYS` (comma-separated) or `GWYH_KEYS_FILE`.
   */
  keys?: readonly string[];
  /**
   * Seed nodes as `host:port` or `srv:name`. Names are resolved every 5 s until the node is ready, then once a minute.
   * {@link GwyhNodeOptionsInput} also accepts a {@link GwyhPeersFunction}. Default: `127.0.0.1:6969`, or a port
   * of its own for each worker of Jest and Vitest.
   */
  peers?: readonly string[];
  /** Zone of this node, 1 to 64 bytes of UTF-8, case-sensitive. Default: `default`. */
  zone?: string;
  /** Cluster name, 1 to 255 bytes of UTF-8. Nodes with different names never connect. Default: `default`. */
  cluster?: string;
  /**
   * Names the application in logs, metrics and tools, 1 to 214 bytes. Replicas share it. Clients for one service, and
   * requests with `service`, address the application by this name. Default: the `name` in the application's package.json.
   */
  service?: string;
  /** How events travel: `nearest` has the lowest latency, `hub-and-spoke` the fewest bytes between zones. Default: `nearest`. */
  strategy?: Strategy;
  /** Number of feeds that this node receives broadcasts from, 1 to 32. Default: 5. */
  subscriptions?: number;
  /** `address:port` that other nodes connect to, behind a port mapping. Default: the source address they observe. */
  advertise?: string;
  /**
   * A failed member is suspected everywhere within about this time, and declared down within twice this time. 300 to
   * 600,000 ms. Default: 3,000. Requests and jobs wait this long for a silent member, and for 20 s at least.
   */
  detectionTimeMs?: number;
  /**
   * Alternative to `detectionTimeMs`: the maximum interval between a member's heartbeats (50 to 60,000 ms), and the
   * number of intervals in the detection time (1 to 100). Default: 1,500 ms and 2.
   */
  heartbeat?: { intervalMs?: number; missed?: number };
  /** Maximum payload size sent or accepted, 1,024 to 67,108,864 bytes. Default: 1,048,576. */
  maxMessageBytes?: number;
  /**
   * The largest datagram that busy links are probed for, 1,200 to 16,384 bytes. Loopback always uses 16,384, and 65,000
   * for large messages. Default: 8,952 on an offloaded socket, otherwise 1,200, which turns probing off.
   */
  maxDatagramBytes?: number;
  /**
   * Whether to send and receive many datagrams per system call, where that works: Node.js on Linux, with the optional
   * package koffi. Elsewhere, and with `false`, the node uses `node:dgram`. Default: true.
   */
  offload?: boolean;
  /**
   * Limits of the retransmission cache. `maxBytes`: 1.1 times `maxMessageBytes` to 1,073,741,824; default 16,777,216 or
   * 2.2 times `maxMessageBytes`, whichever is greater. `maxAgeMs`: 1,000 to 600,000; default 30,000.
   */
  repairCache?: { maxBytes?: number; maxAgeMs?: number };
  /**
   * Maximum clock skew accepted in a handshake, up to 86,400,000 ms. 0 disables the check and must then be set on every
   * node. Default: 60,000.
   */
  timeLockMs?: number;
  /**
   * How long `close()` waits for a peer to confirm the last events, 0 to 600,000 ms. Each confirmation restarts the wait,
   * up to five times this value in total. Default: 4,000.
   */
  closeTimeoutMs?: number;
  /**
   * Memory for events that wait to be sent, 65,536 to 4,294,967,296 bytes. Each counts as its size plus 1 KiB. Default:
   * 134,217,728.
   */
  maxSendQueueBytes?: number;
  /** How long a request waits for its first reply, 1 to 86,400,000 ms. Default: 30,000. */
  requestTimeoutMs?: number;
  /** Labels that other members see and can select by, up to 4,096 bytes. As text: `role=api,tier=1`. Default: none. */
  tags?: Tags | string;
  /**
   * Whether this node receives each sender's events in the order in which they were sent. If false, a lost packet delays only
   * its own events. Default: true.
   */
  ordered?: boolean;
  /** Whether the sender's own handlers run too. Default: true for `emit()`, and false for `broadcast()`. */
  deliverToSelf?: boolean;
  /** For monitoring tools: the node sees members and makes requests, but sends and receives no events. Default: false. */
  observer?: boolean;
  /** Receives log messages. Default: stderr, or Nest's logger in `GwyhModule`. */
  logger?: GwyhLogger;
  /**
   * Codes of warnings and errors that are not logged, such as `GWYH_CLUSTER_SINGLE_REPLICA`. Also applies to the caches,
   * servers, clients and adapters of this node. An unknown code draws a warning. Default: none.
   */
  mutedWarnings?: readonly string[];
  /** Network, clock and source of randomness. Default: UDP sockets. Tests can pass a `VirtualNetwork`. */
  network?: DatagramNetwork;
}

/**
 * Returns the current seeds as `host:port`. Called whenever names are resolved. If it fails, the previous seeds stay in
 * use. The signal aborts after 30 s, or when the node closes. `GwyhModule` runs lifecycle hooks that are properties of
 * the function, so its `onModuleDestroy()` can remove the instance from a registry.
 */
export type GwyhPeersFunction = (signal: AbortSignal) => readonly string[] | Promise<readonly string[]>;

/** `Options`, where each number, boolean, choice and list may also be a string, and `peers` a function. */
export type WithStrings<Options> = {
  [Name in keyof Options]: OrString<Options[Name]> | (Name extends 'peers' ? GwyhPeersFunction : never);
};

// `string & {}` keeps editor completion for literal choices.
type OrString<Value> = Value extends number | boolean | string | readonly string[]
  ? Value | (string & {})
  : Value extends Record<string, number | undefined>
    ? WithStrings<Value>
    : Value;

/** {@link GwyhNodeOptions} with values as `process.env` or `ConfigService` provides them. */
export type GwyhNodeOptionsInput = WithStrings<GwyhNodeOptions>;
