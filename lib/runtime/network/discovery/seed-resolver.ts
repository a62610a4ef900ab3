import { type Endpoint, formatEndpoint } from '../../../engine/index.js';
import { type Log, LogThrottle } from '../../../shared/index.js';
import type { DatagramNetwork, DatagramSocket } from '../datagram-network.js';
import { formatHostPort, type HostPort, isWildcardHost } from '../host-port.js';
import { formatSeed, isProvider, type Seed, type SeedProvider } from './seed-provider.js';

/** How often names are resolved before and after joining, ms. One without an address keeps the first interval. */
const RESOLVE_MS = 5_000;
const RESOLVE_JOINED_MS = 60_000;

/** Within the first interval, a failed or empty lookup is retried after this many ms. A later join is a late one. */
const FIRST_RETRY_MS = 1_000;

/**
 * Names resolved within this time are reported together, ms, so that a starting node does not mistake the first seed
 * for the whole cluster. Also bounds how long an unanswered lookup delays the others.
 */
const TOGETHER_MS = 200;

/** Min time between warnings about one unresolvable seed, ms. */
const WARN_MS = 60_000;

/** A seed whose first lookup takes this long draws a warning, ms. The system may take half a minute to give up. */
const SLOW_MS = 2_000;

/** A provider that has not answered after this time is aborted and asked again, ms. */
const LIST_TIMEOUT_MS = 30_000;

/** Max seeds used from one provider, each of which may need a lookup. */
const MAX_LISTED = 256;

/** Periodically asks the providers for seeds, and resolves the seeds' names. */
export class SeedResolver {
  private readonly resolved = new Map<string, readonly Endpoint[]>();
  /** The names whose last lookup has failed. */
  private readonly failed = new Set<string>();
  private readonly throttle: LogThrottle;
  /** Pending lookups, which may outlast the resolve interval. */
  private readonly unanswered = new Map<string, AbortController>();
  private readonly listed = new Map<Seed, readonly HostPort[]>();
  private readonly seeds: readonly Seed[];
  private isLate = false;
  private cancelLate: () => void = () => undefined;
  private cancelNext: () => void = () => undefined;
  private resolveAllAt = 0;
  private readonly firstIntervalEndsAt: number;
  private isStopped = false;

  constructor(
    private readonly network: DatagramNetwork,
    private readonly local: DatagramSocket['address'],
    seeds: readonly Seed[],
    private readonly logger: Log,
    private readonly isJoined: () => boolean,
    private readonly onResolved: (endpoints: readonly Endpoint[]) => void,
    /** Gets all addresses of one seed after each lookup, unless that has failed or is empty. */
    private readonly onListed?: (seed: Seed, endpoints: readonly Endpoint[]) => void,
  ) {
    this.throttle = new LogThrottle(network, WARN_MS);
    this.firstIntervalEndsAt = network.now() + RESOLVE_MS;
    this.seeds = [...seeds, ...siblingSeeds(local)];
  }

  /** The addresses of the last lookups, without those that are only kept because a lookup has failed. */
  get current(): Endpoint[] {
    return this.entries.flatMap(seed => this.currentOf(seed));
  }

  /** The seeds that have no such address. */
  get unresolved(): Seed[] {
    return this.entries.filter(seed => this.currentOf(seed).length === 0);
  }

  /** Resolves now and then periodically, until stopped. */
  start(): void {
    if (this.isStopped) return;
    const { network } = this;
    const now = network.now();
    this.stopTimers();
    this.isLate = false;
    if (this.seeds.length === 0) this.handOver();
    for (const seed of this.seeds) void this.follow(seed);
    this.cancelLate = network.schedule(now + TOGETHER_MS, () => {
      this.isLate = true;
      if (this.unanswered.size > 0) this.handOver();
    });
    this.resolveAllAt = now + (this.isJoined() ? RESOLVE_JOINED_MS : RESOLVE_MS);
    this.scheduleNext(now);
  }

  stop(): void {
    this.isStopped = true;
    for (const lookup of this.unanswered.values()) lookup.abort();
    this.stopTimers();
  }

  /** The seeds, with each working provider replaced by its list. */
  private get entries(): Seed[] {
    return this.seeds.flatMap<Seed>(seed =>
      this.failed.has(formatSeed(seed)) ? seed : (this.listed.get(seed) ?? seed),
    );
  }

  private currentOf(seed: Seed): readonly Endpoint[] {
    const name = formatSeed(seed);
    return this.failed.has(name) ? [] : (this.resolved.get(name) ?? []);
  }

  private scheduleNext(now: number, delayMs = RESOLVE_MS): void {
    const at = Math.min(this.resolveAllAt, now + delayMs);
    this.cancelNext = this.network.schedule(at, () => {
      if (at >= this.resolveAllAt) return this.start();
      // A service that is scaled to zero has no address, and its first instance may know no seed but itself.
      const lacking = this.seeds.filter(seed => this.lacksAddress(seed));
      for (const seed of lacking) void this.follow(seed);
      this.scheduleNext(this.network.now(), lacking.length + this.unanswered.size > 0 ? RESOLVE_MS : Infinity);
    });
  }

  private retrySoon(): void {
    const now = this.network.now();
    if (this.isStopped || now >= this.firstIntervalEndsAt) return;
    this.cancelNext();
    this.scheduleNext(now, FIRST_RETRY_MS);
  }

  private lacksAddress(seed: Seed): boolean {
    if (!isProvider(seed)) return (this.resolved.get(formatHostPort(seed))?.length ?? 0) === 0;
    const listed = this.listed.get(seed) ?? [];
    return listed.length === 0 || listed.some(each => this.lacksAddress(each));
  }

  private stopTimers(): void {
    this.cancelLate();
    this.cancelNext();
  }

  private async follow(seed: Seed): Promise<void> {
    const name = formatSeed(seed);
    if (this.isStopped || this.unanswered.has(name)) return;
    const lookup = new AbortController();
    this.unanswered.set(name, lookup);
    const cancelWarning = this.network.schedule(this.network.now() + SLOW_MS, () => this.warnOfDelay(seed, name));
    lookup.signal.addEventListener('abort', cancelWarning);
    await (isProvider(seed) ? this.list(seed, lookup) : this.resolve(seed, lookup.signal));
    cancelWarning();
    this.unanswered.delete(name);
    // An empty list makes the node ready, although it has joined nobody.
    const isEmpty = this.listed.get(seed)?.length === 0;
    if (isEmpty || (this.failed.has(name) && !this.isJoined())) this.retrySoon();
    if (!isProvider(seed) && this.seeds.includes(seed)) this.reportList(seed, [seed]);
    if (!this.isStopped && (this.isLate || this.unanswered.size === 0)) this.handOver();
  }

  private reportList(seed: Seed, entries: readonly HostPort[]): void {
    if (this.isStopped || this.failed.has(formatSeed(seed))) return;
    const addresses = entries.map(entry => this.currentOf(entry));
    const isComplete = entries.length < MAX_LISTED && addresses.every(each => each.length > 0);
    if (isComplete && entries.length > 0) this.onListed?.(seed, addresses.flat());
  }

  private handOver(): void {
    // An empty list would mean that there are no seeds to wait for, and the node would be ready too soon.
    if (this.resolved.size === 0 && this.seeds.some(seed => this.listed.get(seed)?.length !== 0)) return;
    this.onResolved([...this.resolved.values()].flat());
  }

  /** The previous list stays in use while a provider fails. */
  private async list(provider: SeedProvider, lookup: AbortController): Promise<void> {
    const { network } = this;
    const { signal } = lookup;
    const cancelTimeout = network.schedule(network.now() + LIST_TIMEOUT_MS, () =>
      lookup.abort(new Error(`no answer within ${LIST_TIMEOUT_MS} ms`)),
    );
    try {
      const seeds = await new Promise<readonly HostPort[]>((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason));
        provider.list(network, signal).then(resolve, reject);
      });
      this.listed.set(provider, seeds.slice(0, MAX_LISTED));
      this.failed.delete(provider.name);
      this.forgetUnlisted();
    } catch (error) {
      this.warnOfFailure(provider.name, error);
    } finally {
      cancelTimeout();
    }
    const entries = this.listed.get(provider) ?? [];
    void Promise.all(entries.map(seed => this.follow(seed))).then(() => {
      // A slow lookup may end after the provider's next answer.
      if (entries === this.listed.get(provider)) this.reportList(provider, entries);
    });
  }

  private forgetUnlisted(): void {
    const names = new Set([this.seeds, ...this.listed.values()].flat().map(formatSeed));
    for (const [name, lookup] of this.unanswered) if (!names.has(name)) lookup.abort();
    for (const table of [this.resolved, this.failed]) {
      for (const name of table.keys()) if (!names.has(name)) table.delete(name);
    }
  }

  /** An address that was known stays in use when its name cannot be resolved for a while. */
  private async resolve(seed: HostPort, signal: AbortSignal): Promise<void> {
    const name = formatHostPort(seed);
    try {
      const addresses = (await this.network.resolve(seed.host, signal)).filter(address => this.isReachable(address));
      if (signal.aborted) return;
      this.failed.delete(name);
      if (addresses.length === 0 && this.resolved.get(name)?.length !== 0) this.warnOfFamily(name);
      const endpoints = addresses.map(address => ({ address, port: seed.port }));
      this.resolved.set(name, endpoints);
    } catch (error) {
      if (!signal.aborted) this.warnOfFailure(name, error);
    }
  }

  private warnOfDelay(seed: Seed, name: string): void {
    if (this.resolved.has(name) || this.listed.has(seed) || this.failed.has(name)) return;
    this.logger.warn(
      'GWYH_NETWORK_LOOKUP_FAILED',
      `The lookup of the peer "${name}" has had no answer for ${SLOW_MS} ms. ` +
        `Still waiting; check "peers" (GWYH_PEERS)${isProvider(seed) ? '' : ' and the DNS server'}.`,
    );
  }

  private warnOfFailure(name: string, error: unknown): void {
    this.failed.add(name);
    if (this.isStopped || !this.throttle.admit(name)) return;
    const code = (error as { code?: unknown } | undefined)?.code;
    const cause = typeof code === 'string' ? code : String(error);
    this.logger.warn(
      'GWYH_NETWORK_LOOKUP_FAILED',
      `Cannot resolve the peer "${name}" (${cause}). Retrying; check "peers" (GWYH_PEERS).`,
    );
  }

  /** Only a socket bound to `::` reaches both families. An unreachable seed would always appear vacant. */
  private isReachable(address: string): boolean {
    const { local } = this;
    const isIpv6 = address.includes(':');
    return isIpv6 === (local.family === 'IPv6') || (!isIpv6 && isWildcardHost(local.address));
  }

  private warnOfFamily(name: string): void {
    const { local } = this;
    this.logger.warn(
      'GWYH_NETWORK_FAMILY_MISMATCH',
      `The peer "${name}" has no ${local.family} address, so it is unreachable from ${formatEndpoint(local)}. ` +
        'Change "peers", or set "bind" to "[::]" to use both IPv4 and IPv6.',
    );
  }
}

/** Cluster workers meet at the port they share, whether or not `peers` lists their own host. */
function siblingSeeds({ address, sharedPort }: DatagramSocket['address']): HostPort[] {
  return sharedPort === undefined ? [] : [{ host: isWildcardHost(address) ? '127.0.0.1' : address, port: sharedPort }];
}
