import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { Bottleneck, Clock } from './bottleneck/bottleneck.js';
import { OurSender } from './bottleneck/our-sender.js';
import { RateLimiter } from './bottleneck/rate-limiter.js';
import { TcpSender } from './bottleneck/tcp-sender.js';

interface Setting {
  readonly mbits: number;
  readonly bufferMs?: number;
  readonly bufferDatagrams?: number;
  /** Replaces the buffer with a rate limiter that has this bucket. */
  readonly bucketBytes?: number;
  readonly latencyMs?: number;
  readonly jitterMs?: number;
  readonly loss?: number;
  /** When each of our senders starts, ms. */
  readonly ours?: readonly number[];
  readonly tcps?: readonly number[];
  readonly deafUntil?: number;
  readonly lateTimers?: number;
  readonly seed?: number;
  readonly warmUpMs?: number;
  readonly ms?: number;
}

/** Senders at one bottleneck. Shares are of the payload that arrives, by the rate of the link. */
export function run(setting: Setting) {
  const {
    mbits,
    bufferMs = 50,
    bufferDatagrams,
    bucketBytes,
    latencyMs = 0.1,
    jitterMs = 0,
    loss = 0,
    ours = [0],
    tcps = [],
  } = setting;
  const { deafUntil = 0, seed = 1, warmUpMs = 0, ms = 10_000 } = setting;
  const clock = new Clock();
  const link = bucketBytes
    ? new RateLimiter(clock, mbits * 125, bucketBytes)
    : new Bottleneck(clock, mbits * 125, bufferMs, bufferDatagrams);
  const random = new SeededRandom(seed);
  const path = { latencyMs, jitterMs, loss, deafUntil, lateTimers: setting.lateTimers };
  const senders = ours.map(startAt => new OurSender(clock, link, random, { ...path, startAt }));
  const rivals = tcps.map(startAt => new TcpSender(clock, link, latencyMs, startAt));
  clock.run(warmUpMs);
  link.reset();
  const before = [...senders, ...rivals].map(sender => sender.delivered);
  clock.run(warmUpMs + ms);
  const shares = [...senders, ...rivals].map((sender, i) => (sender.delivered - before[i]!) / ms / link.rate);
  return { shares, share: shares[0]!, loss: link.lossShare, waitMs: link.waitPercentile(0.5) };
}
