import type { AvoidedMember } from '../runtime/index.js';
import { type Observation, serviceOf } from './observation.js';
import { FAILING, figuresOf, MIN_EVIDENCE, percentileOf, type Rates } from './rates.js';
import type { Problem } from './views.js';

/** A replica stands out if it is this many times worse than the typical one. */
const OUTLIER_RATIO = 4;

/** Added to the typical latency, ms, so that differences of a few milliseconds do not count. */
const SLACK_MS = 10;

/** An error ratio is like another if it is at least this share of it. */
const ALIKE_SHARE = 0.75;

/**
 * Why callers avoid a member, by its id. A caller that is busy itself takes members for slow, so that reason needs most of
 * the service's callers in a zone.
 */
export function findAvoided(members: readonly Observation[]): Map<string, AvoidedMember['reason']> {
  const services = new Map(members.map(each => [each.member.id, serviceOf(each)]));
  const reporting = members.filter(({ rates }) => rates !== undefined);
  const avoided = new Map<string, AvoidedMember['reason']>();
  for (const zone of Map.groupBy(reporting, ({ member }) => member.zone).values()) {
    const reports = zone.flatMap(({ status }) => status!.statistics!.avoided);
    for (const [id, votes] of Map.groupBy(reports, report => report.id)) {
      const callers = zone.filter(({ rates }) => rates!.some(({ to, count }) => to === services.get(id) && count > 0));
      const worse = votes.find(({ reason }) => reason !== 'slow');
      if (worse !== undefined) avoided.set(id, worse.reason);
      else if (2 * votes.length > callers.length && !avoided.has(id)) avoided.set(id, 'slow');
    }
  }
  return avoided;
}

/** The worst problem of each replica of one service. @param avoided why callers avoid a member, by its id. */
export function findReplicaProblems(
  replicas: readonly Observation[],
  avoided: ReadonlyMap<string, AvoidedMember['reason']>,
): (Problem | undefined)[] {
  const handled = replicas.map(({ rates = [] }) => rates.filter(({ direction }) => direction === 'handled'));
  const measured = handled.flat().filter(({ count }) => count >= MIN_EVIDENCE);
  const slow = new Set<Rates>();
  const failing = new Set<Rates>();
  // Per pattern, because replicas may get different mixes of cheap and expensive ones.
  for (const rows of Map.groupBy(measured, row => JSON.stringify([row.kind, row.pattern, row.queue])).values()) {
    const latencies = rows.map(row => percentileOf([row], 0.5));
    const errorRatios = rows.map(row => figuresOf([row]).errorRatio);
    const slowMs = OUTLIER_RATIO * (lowerMedian(latencies) + SLACK_MS);
    const failingRatio = Math.min(0.5, Math.max(FAILING, OUTLIER_RATIO * lowerMedian(errorRatios)));
    const standsOut = rows.map((row, i) => row.errors >= MIN_EVIDENCE && errorRatios[i] > failingRatio);
    const fails = withAlike(standsOut, errorRatios);
    rows.forEach((row, i) => {
      if ((latencies[i] ?? 0) > slowMs) slow.add(row);
      if (fails[i]) failing.add(row);
    });
  }
  const isFailing = withAlike(
    replicas.map(({ member }, i) => avoided.get(member.id) === 'failing' || handled[i].some(row => failing.has(row))),
    handled.map(rows => figuresOf(rows).errorRatio),
  );
  return replicas.map(({ member: { id, state }, isSilent }, i): Problem | undefined => {
    const reason = avoided.get(id);
    if (state === 'down') return { level: 'fail', text: 'down' };
    if (state === 'suspect') return { level: 'warn', text: 'suspect' };
    if (isSilent) return { level: 'warn', text: 'silent' };
    if (isFailing[i]) return { level: 'fail', text: 'failing' };
    if (reason === 'unreachable') return { level: 'warn', text: 'unreachable' };
    if (reason === 'slow' || handled[i].some(row => slow.has(row))) return { level: 'warn', text: 'slow' };
    return handled[i].some(row => row.isBacklogGrowing) ? { level: 'warn', text: 'behind' } : undefined;
  });
}

/**
 * Extends a verdict to the replicas that fail about as often as a failing one, or more often. Otherwise chance would decide on
 * which side of a threshold each of them falls.
 */
function withAlike(isFailing: readonly boolean[], errorRatios: readonly number[]): boolean[] {
  let lowest = Math.min(...errorRatios.filter((ratio, i) => isFailing[i] && ratio > FAILING));
  for (const ratio of errorRatios.toSorted((a, b) => b - a))
    if (ratio < lowest && ratio >= ALIKE_SHARE * lowest && ratio > FAILING) lowest = ratio;
  return errorRatios.map((ratio, i) => isFailing[i] || ratio >= lowest);
}

/** With an even count, returns the lower middle value. */
function lowerMedian(values: readonly (number | undefined)[]): number {
  const sorted = values.filter(value => value !== undefined).sort((a, b) => a - b);
  return sorted[(sorted.length - 1) >> 1];
}
