import { addressPrefix } from '../../base/address-bytes.js';
import { put } from '../../base/put.js';
import { RateLimit } from './rate-limit.js';

/** Global Ohai rate limit, about 1% of a core. Excess joiners succeed on a retransmission. */
const MAX_OHAIS_PER_SECOND = 1_000;

/** Per-address limits apply only above this rate, so that hundreds of nodes behind one address can start together. */
const UNRESTRICTED_OHAIS_PER_SECOND = MAX_OHAIS_PER_SECOND / 4;

/** What one IPv4 address or IPv6 /56 gets above that: enough for the resends of a hundred nodes behind it. */
const PREFIX_OHAIS_PER_SECOND = 20;
const PREFIX_BURST = 5;

/** Max prefixes tracked. Evicting the oldest resets its burst, but the global limit still applies. */
export const MAX_PREFIXES = 1_024;

/** Decides whether another Hello is answered. Only Hellos that hold the pre-shared key come this far. */
export class OhaiLimits {
  private readonly total = new RateLimit(MAX_OHAIS_PER_SECOND, MAX_OHAIS_PER_SECOND);
  private readonly unrestricted = new RateLimit(UNRESTRICTED_OHAIS_PER_SECOND, UNRESTRICTED_OHAIS_PER_SECOND);
  private readonly prefixes = new Map<string, RateLimit>();

  /** Undefined when the Ohai may be sent. */
  refuse(now: number, address: Uint8Array): 'rate_limited' | 'prefix_limited' | undefined {
    if (!this.unrestricted.take(now) && !this.prefixBucket(now, address).take(now)) return 'prefix_limited';
    return this.total.take(now) ? undefined : 'rate_limited';
  }

  private prefixBucket(now: number, address: Uint8Array): RateLimit {
    const prefix = addressPrefix(address);
    const bucket = this.prefixes.get(prefix) ?? new RateLimit(PREFIX_OHAIS_PER_SECOND, PREFIX_BURST, now);
    return put(this.prefixes, prefix, bucket, MAX_PREFIXES);
  }
}
