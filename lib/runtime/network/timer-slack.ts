/** Max timer slack as a fraction of the delay. Trades heartbeat punctuality against the number of wakeups. */
const SLACK_RATIO = 1 / 8;

/** Max timer slack, ms. Well below the lateness that the engine treats as a stall. */
const MAX_SLACK_MS = 32;

/** Rounds a deadline up within the slack, ms. The timers of a process then fire together, which saves idle CPU. */
export function withSlack(at: number, now: number): number {
  const slackMs = Math.min((at - now) * SLACK_RATIO, MAX_SLACK_MS);
  if (slackMs < 2) return at;
  const step = 2 ** Math.floor(Math.log2(slackMs));
  return Math.ceil(at / step) * step;
}
