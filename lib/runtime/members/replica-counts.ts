/** Replicas are counted once none has come or gone for this long, ms. Deploys and scripts add some for a while. */
const STEADY_MS = 60_000;

/** Members that appear within this time have started together, so neither replaces the other, ms. */
export const TOGETHER_MS = 5_000;

/** When a replica was a member, in monotonic ms. The functions below take the replicas of one service in one zone. */
export interface Stay {
  readonly joinedAt: number;
  /** Infinity for a live member. */
  readonly endedAt: number;
}

/** How many replicas run. Undefined while they come and go. */
export function steadySize(replicas: readonly Stay[], now: number): number | undefined {
  if (changesOf(replicas).some(time => now - time < STEADY_MS)) return undefined;
  return replicas.filter(({ endedAt }) => endedAt === Infinity).length;
}

/**
 * How many replicas there were when one of them failed, without those that a deploy had added for a while.
 *
 * @param observedSince this node's start. It does not know who has left before.
 */
export function sizeBefore(failed: Stay, replicas: readonly Stay[], observedSince: number): number {
  const sizeAt = (time: number): number => {
    const joinedBy = Math.max(time, failed.joinedAt + TOGETHER_MS);
    const stayedUntil = Math.min(joinedBy, failed.endedAt);
    return replicas.filter(({ joinedAt, endedAt }) => joinedAt < joinedBy && endedAt >= stayedUntil).length;
  };
  const steadyAt = lastSteadyAt(replicas, failed.endedAt);
  const isFromBeforeDeploy = failed.joinedAt < steadyAt;
  return Math.min(sizeAt(failed.endedAt), sizeAt(isFromBeforeDeploy ? steadyAt : observedSince));
}

/** The end of the last steady period up to that time. */
function lastSteadyAt(replicas: readonly Stay[], until: number): number {
  let steadyAt = until;
  for (const time of changesOf(replicas).sort((a, b) => b - a)) {
    if (time < steadyAt && steadyAt - time < STEADY_MS) steadyAt = time;
  }
  return steadyAt;
}

function changesOf(replicas: readonly Stay[]): number[] {
  return replicas.flatMap(({ joinedAt, endedAt }) => [joinedAt, endedAt]).filter(Number.isFinite);
}
