import { setTimeout as delay } from 'node:timers/promises';
import {
  type DeliveryView,
  type Figures,
  findHideable,
  followCaches,
  type Observation,
  type Overview,
  type PatternView,
  ratesBetween,
  summarize,
} from '../../overview/index.js';
import type { GwyhNode } from '../../runtime/index.js';
import type { GlobalFlags } from '../arguments.js';
import { Exit } from '../exit.js';
import { print, printTable, toJson } from '../output.js';
import { askMember, type MemberReport, survey, trackLeavers } from '../survey.js';
import { ask } from '../visit.js';

interface ServicesFlags extends GlobalFlags {
  /** Milliseconds. */
  readonly window: number;
  readonly internal?: boolean;
}

const VERBS = { handled: { event: 'handles', request: 'serves' }, sent: { event: 'emits', request: 'sends' } };

export async function services(flags: ServicesFlags): Promise<number> {
  const members = await ask(flags, async node => {
    const measuring = new Map<MemberReport, Promise<Observation>>();
    const reports = await survey(node, flags.timeout, report => measuring.set(report, measure(node, report, flags)));
    return Promise.all(reports.map(report => measuring.get(report)!));
  });
  if (flags.json) print(toJson(summarize(members)));
  else printOverview(summarize(members, flags.internal ? undefined : findHideable(members)));
  return Exit.ok;
}

/** Rates need a second status. */
async function measure(node: GwyhNode, first: MemberReport, flags: ServicesFlags): Promise<Observation> {
  if (first.status?.statistics === undefined) return { ...first, isSilent: first.answer === 'unreachable' };
  const left = trackLeavers(node);
  const answeredAt = node.clock.now();
  const caches = followCaches(first.status);
  await delay(flags.window, undefined, { ref: false });
  const last = await askMember(node, first.member, flags.timeout);
  if (left.has(first.member.id)) return { ...first, member: { ...first.member, state: 'left' } };
  if (last.status === undefined) {
    return { ...last, status: first.status, statusAgeMs: node.clock.now() - answeredAt, caches, isSilent: true };
  }
  return {
    ...last,
    rates: ratesBetween(first.status, last.status),
    caches: followCaches(last.status, first.status, caches),
  };
}

function printOverview(overview: Overview): void {
  printTable(
    ['SERVICE', 'HEALTHY', 'IN/S', 'OUT/S', 'ERRORS', 'MEAN', 'P99', 'PROBLEMS'],
    overview.services.map(({ name, healthy, replicas, handled, sent, problems }) => [
      name,
      `${healthy}/${replicas.length}`,
      formatRate(handled),
      formatRate(sent),
      ...formatOutcome(handled?.perSecond ? handled : sent),
      problems.map(({ text }) => text).join(', '),
    ]),
  );
  printSection(
    ['SERVICE', 'REPLICA', 'PROBLEM', 'IN/S', 'ERRORS', 'MEAN', 'P99'],
    overview.services.flatMap(({ name, replicas }) =>
      replicas.flatMap(({ name: replica, problem, cacheProblem, handled }) =>
        [problem, cacheProblem]
          .filter(each => each !== undefined)
          .map(({ text }) => [name, replica, text, formatRate(handled), ...formatOutcome(handled)]),
      ),
    ),
  );
  printSection(
    ['SERVICE', 'PATTERN', 'QUEUE', 'PER S', 'ERRORS', 'MEAN', 'P99', 'OPEN', 'BACKLOG'],
    overview.services.flatMap(({ name, patterns }) => patterns.map(pattern => [name, ...formatPattern(pattern)])),
  );
  printSection(
    ['EMITTER', 'EVENT', 'TO SERVICE', 'QUEUE', 'WAITING', 'OLDEST', 'RETRYING', 'UNHANDLED', 'GIVEN UP'],
    overview.deliveries.map(formatDelivery),
  );
  printSection(
    ['EMITTER', 'EVENT', 'TO SERVICE', 'QUEUE', 'WAITING FOR KEY', 'BUSIEST KEY'],
    overview.deliveries.filter(({ waitingForKey }) => waitingForKey).map(formatKeys),
  );
  printSection(
    ['SERVICE', 'PATTERN', 'REPLICA', 'AGO', 'EVENT ID', 'LAST ERROR'],
    overview.services.flatMap(({ name, patterns }) => patterns.flatMap(pattern => formatLastError(name, pattern))),
  );
}

function printSection(head: readonly string[], rows: readonly (readonly string[])[]): void {
  if (rows.length === 0) return;
  print('');
  printTable(head, rows);
}

function nameOf({ kind, direction, pattern }: PatternView): string {
  return `${VERBS[direction][kind].padEnd(7)} ${pattern}`;
}

function formatPattern(view: PatternView): string[] {
  const { queue = '-', figures } = view;
  const gauges = [figures?.open, figures?.backlog].map(gauge => String(gauge ?? '-'));
  return [nameOf(view), queue, formatRate(figures), ...formatOutcome(figures), ...gauges];
}

function formatDelivery(delivery: DeliveryView): string[] {
  const { from, pattern, service = '-', queue = '-', waiting, oldestMs, retrying, unhandled, givenUp } = delivery;
  const oldest = waiting > 0 || delivery.waitingForKey ? formatAge(oldestMs) : '-';
  const reasons = Object.entries(givenUp).map(([reason, count]) => `${count} ${reason}`);
  return [from, pattern, service, queue, waiting, oldest, retrying, unhandled, reasons.join(', ') || 0].map(String);
}

function formatKeys({ from, pattern, service = '-', queue = '-', waitingForKey, busiestKey }: DeliveryView): string[] {
  const busiest = busiestKey === undefined ? '-' : `${JSON.stringify(busiestKey.key)} with ${busiestKey.waiting}`;
  return [from, pattern, service, queue, String(waitingForKey), busiest];
}

/** One row, or none. */
function formatLastError(service: string, pattern: PatternView): string[][] {
  if (pattern.lastError === undefined) return [];
  const { replica, ageMs, eventId = '-', name, message } = pattern.lastError;
  return [[service, nameOf(pattern), replica, formatAge(ageMs), eventId, `${name}: ${message}`]];
}

function formatAge(ms: number): string {
  return `${formatNumber(ms / 1_000)}s`;
}

function formatRate(figures: Figures | undefined): string {
  return figures === undefined ? '-' : formatNumber(figures.perSecond);
}

function formatOutcome(figures: Figures | undefined): string[] {
  const times = [figures?.meanMs, figures?.p99Ms].map(ms => (ms === undefined ? '-' : `${formatNumber(ms)}ms`));
  return [figures === undefined ? '-' : `${formatNumber(100 * figures.errorRatio)}%`, ...times];
}

function formatNumber(value: number): string {
  return String(Number(value.toFixed(value < 10 ? 1 : 0)));
}
