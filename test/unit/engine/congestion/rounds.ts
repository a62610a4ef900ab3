/** A round of 25 ms without queue or loss, in which the sender has used its whole rate. Missing datagrams are lost. */
export function roundOf({ sent = 100, missing = 0, ...others } = {}) {
  const times = { ms: 25, skippedMs: 0, roundTripMs: 10, queueMs: 0, noiseMs: 0 };
  const sender = { isLimited: true, isBacklogged: true, isRateSample: true, growthRatio: 1 };
  return { ...times, ...sender, arrivalRate: 1_000, sent, missing, settled: sent, lost: missing, ...others };
}
