import {
  cacheBytes,
  type HeartbeatOptions,
  JUMBO_DATAGRAM_BYTES,
  MAX_ZONE_BYTES,
  NETWORK_DATAGRAM_BYTES,
  SEGMENTED_RATIO,
} from '../../engine/index.js';
import {
  consoleLogger,
  describeValue,
  fitsBytes,
  type GwyhLogger,
  GwyhOptionsError,
  Log,
  REDACTED,
} from '../../shared/index.js';
import type { Seed } from '../network/discovery/seed-provider.js';
import type { DatagramNetwork, DatagramSocket } from '../network/datagram-network.js';
import { type HostPort, isLoopbackHost } from '../network/host-port.js';
import { udpNetwork } from '../network/udp-network.js';
import { DEFAULT_PORT, parseBind, parsePeers } from './addresses.js';
import { KEY_FIX } from './cluster-keys.js';
import type { GwyhNodeOptionsInput } from './gwyh-node-options.js';
import { keyFilePath, resolveKeys } from './key-sources.js';
import {
  checkNames,
  checkUnknownVariables,
  type Environment,
  findValue,
  type GivenValue,
  readOptions,
  type ValuesOf,
  withMethods,
} from './option-reader.js';
import {
  DETECTION_OPTIONS,
  LOG_OPTIONS,
  NODE_OPTION_PATHS,
  NODE_OPTIONS,
  REPAIR_CACHE_OPTIONS,
  variableOf,
} from './option-table.js';
import { boolean } from './scalars.js';
import { Secret } from './secret.js';
import { findMistake, isPlaceholder, isUnset, unquote } from './spelling.js';
import { GWYH_VISITOR } from './visitor-zone.js';
import { localSeedPort } from './test-worker.js';
import { warnOfUnknownCodes } from './muted-warnings.js';

/** Validated options, with environment variables and defaults applied. */
export interface NodeSettings extends ValuesOf<typeof NODE_OPTIONS> {
  readonly bind: HostPort;
  /** Whether the node may use another port when this one is taken. */
  readonly isBindFlexible: boolean;
  /** Whether the node binds all interfaces of this machine by default, and so may choose the address family. */
  readonly isFamilyFlexible: boolean;
  readonly keys: Secret<readonly string[]> | undefined;
  /** Whether the node must not start without keys. */
  readonly needsKeys: boolean;
  /** The absolute path of the file that the keys came from. */
  readonly keyFile: string | undefined;
  readonly peers: readonly Seed[];
  /** Whether `peers` is the default seed, which is not expected to answer. */
  readonly isPeersDefault: boolean;
  readonly zone: string;
  readonly cluster: string;
  readonly heartbeat: HeartbeatOptions;
  readonly repairCache: { readonly maxBytes: number; readonly maxAgeMs: number };
  readonly observer: boolean;
  readonly logger: Log;
  /** What `logger` writes to. Only for `GwyhNode.logger`. */
  readonly givenLogger: GwyhLogger;
  readonly network: DatagramNetwork;
}

const MAX_NAME_BYTES = { zone: MAX_ZONE_BYTES, cluster: 255 };

const NETWORK_METHODS = [
  'bind',
  'resolve',
  'now',
  'wallClock',
  'schedule',
  'endOfTurn',
  'random',
] as const satisfies (keyof DatagramNetwork)[];

/** Logs warnings about probable mistakes, and throws a GwyhOptionsError for the first invalid option or variable. */
export function resolveSettings(options: GwyhNodeOptionsInput, environment: Environment): NodeSettings {
  if (typeof options !== 'object' || options === null)
    throw new GwyhOptionsError('options', REDACTED, 'use an object.');
  checkNames(options, NODE_OPTION_PATHS);
  const givenLogger = withMethods('logger', options.logger ?? consoleLogger, ['log', 'warn', 'error']);
  const logger = createLog(givenLogger, options, environment);
  const keys = resolveKeys(options.keys, environment, logger);
  const bind = findValue('bind', options, environment);
  const peers = findValue('peers', options, environment);
  const missing = [...(keys === undefined ? ['KEYS', 'KEYS_FILE'] : []), ...(peers === undefined ? ['PEERS'] : [])];
  const network = withMethods('network', options.network ?? udpNetwork, NETWORK_METHODS);
  // A tool or a test runs in the environment of an application, which may read the variable itself.
  const isApplication = options.zone !== GWYH_VISITOR && network === udpNetwork;
  // A misspelled variable may explain an error below.
  checkUnknownVariables(environment, isApplication ? missing : [], logger);
  const scalars = readOptions(NODE_OPTIONS, options, environment);
  warnOfUnknownCodes(scalars.mutedWarnings, logger);
  const port = peers === undefined && network === udpNetwork ? localSeedPort(environment) : DEFAULT_PORT;
  return {
    ...scalars,
    bind: resolveBind(bind, keys !== undefined, port),
    isBindFlexible: bind === undefined,
    isFamilyFlexible:
      keys !== undefined &&
      options.network === undefined &&
      (bind === undefined || parseBind(bind.value, bind.source, '[::]').host === '::'),
    keys: keys && new Secret(keys),
    needsKeys: environment.NODE_ENV === 'production' && network === udpNetwork,
    keyFile: keyFilePath(options.keys, environment),
    peers: peers === undefined ? [{ host: '127.0.0.1', port }] : parsePeers(peers.value, peers.source),
    isPeersDefault: peers === undefined,
    // Released versions keep the quotes of GWYH_ZONE. Removing them would move an upgraded node to another zone.
    zone: resolveName('zone', options.zone, environment.GWYH_ZONE?.trim(), logger),
    cluster: resolveName('cluster', options.cluster, unquote(environment.GWYH_CLUSTER ?? ''), logger),
    heartbeat: resolveHeartbeat(options, environment),
    repairCache: resolveRepairCache(options, environment, scalars.maxMessageBytes),
    observer: !isUnset(options.observer) && boolean(options.observer, 'observer'),
    logger,
    givenLogger,
    network,
  };
}

/** Called when the node starts, so that a build step can create the application without the secret. */
export function checkProductionKeys({ keys, needsKeys }: NodeSettings): void {
  if (keys !== undefined || !needsKeys) return;
  throw new GwyhOptionsError(
    'keys',
    REDACTED,
    'NODE_ENV is "production", but no key is set. Without one, this instance cannot reach other machines or ' +
      `containers, and trusts every local process. Set GWYH_KEYS or GWYH_KEYS_FILE. ${KEY_FIX}`,
  );
}

/** A log that omits the `mutedWarnings` of these options. Where a node exists, use `logOf()`. */
export function createLog(logger: GwyhLogger, options: GwyhNodeOptionsInput, environment: Environment): Log {
  return new Log(logger, readOptions(LOG_OPTIONS, options, environment).mutedWarnings);
}

/** By default only an offloaded socket probes larger sizes, because a probe that may be fragmented proves nothing. */
export function maxDatagramBytes(settings: NodeSettings, socket: DatagramSocket | undefined): number {
  return settings.maxDatagramBytes ?? (socket?.offload?.isActive ? JUMBO_DATAGRAM_BYTES : NETWORK_DATAGRAM_BYTES);
}

function resolveBind(given: GivenValue | undefined, hasKeys: boolean, defaultPort: number): HostPort {
  const host = hasKeys ? '0.0.0.0' : '127.0.0.1';
  if (given === undefined) return { host, port: defaultPort };
  const bind = parseBind(given.value, given.source, host);
  if (hasKeys || isLoopbackHost(bind.host)) return bind;
  const fix = 'a node without keys can only bind loopback. Set "keys" (GWYH_KEYS, GWYH_KEYS_FILE), or bind 127.0.0.1.';
  throw new GwyhOptionsError(given.source, given.value, fix);
}

/** Nodes compare names byte for byte, so an odd spelling is never corrected. */
function resolveName(path: 'zone' | 'cluster', option: unknown, variable: string | undefined, logger: Log): string {
  const name = option ?? (variable || 'default');
  const source = name === option ? path : variableOf(path);
  if (typeof name !== 'string' || name === '' || !fitsBytes(name, MAX_NAME_BYTES[path])) {
    throw new GwyhOptionsError(source, name, `use a string of 1 to ${MAX_NAME_BYTES[path]} bytes of UTF-8.`);
  }
  const mistake = findMistake(name);
  if (mistake !== undefined) {
    // A placeholder joins all environments that have the same gap, and separates this node from its own.
    logger[path === 'cluster' && isPlaceholder(name) ? 'refuse' : 'warn'](
      'GWYH_CONFIG_NAME_SUSPICIOUS',
      `${source} ${describeValue(name)} ${mistake}. The name is used exactly as written, so nodes that spell it ` +
        `differently are in another ${path}. Correct it on all nodes together.`,
    );
  }
  return name;
}

function resolveHeartbeat(options: GwyhNodeOptionsInput, environment: Environment): HeartbeatOptions {
  // Either form in the options overrides the variables of the other form.
  const hasHeartbeat = !isUnset(options.heartbeat);
  let variables = environment;
  if (!isUnset(options.detectionTimeMs)) variables = {};
  else if (hasHeartbeat) variables = { ...environment, GWYH_DETECTION_TIME_MS: undefined };

  const values = readOptions(DETECTION_OPTIONS, options, variables);
  const { detectionTimeMs, 'heartbeat.intervalMs': intervalMs, 'heartbeat.missed': missed } = values;
  if (detectionTimeMs === undefined) return { intervalMs, missed };
  const sourceOf = (path: string): string | undefined => findValue(path, options, variables)?.source;
  const conflict = hasHeartbeat ? 'heartbeat' : (sourceOf('heartbeat.intervalMs') ?? sourceOf('heartbeat.missed'));
  if (conflict !== undefined) {
    const fix = `"${conflict}" also sets the detection time. Set only one of them.`;
    throw new GwyhOptionsError(sourceOf('detectionTimeMs')!, detectionTimeMs, fix);
  }
  // Only an unanswered heartbeat reveals a restarted seed, so a long detection time must not make heartbeats rarer.
  const cappedMs = Math.min(detectionTimeMs / missed, intervalMs);
  return { intervalMs: cappedMs, missed: detectionTimeMs / cappedMs };
}

function resolveRepairCache(
  options: GwyhNodeOptionsInput,
  environment: Environment,
  maxMessageBytes: number,
): NodeSettings['repairCache'] {
  const values = readOptions(REPAIR_CACHE_OPTIONS, options, environment);
  const maxBytes = values['repairCache.maxBytes'] ?? cacheBytes(maxMessageBytes);
  const minBytes = Math.ceil(SEGMENTED_RATIO * maxMessageBytes);
  if (maxBytes < minBytes) {
    const fix = `a message of "maxMessageBytes" (${maxMessageBytes}) must fit. Use at least ${minBytes}, or lower that limit.`;
    throw new GwyhOptionsError(findValue('repairCache.maxBytes', options, environment)!.source, maxBytes, fix);
  }
  return { maxBytes, maxAgeMs: values['repairCache.maxAgeMs'] };
}
