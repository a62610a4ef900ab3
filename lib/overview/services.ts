import { countCacheProblems, findCacheProblems } from './cache-problems.js';
import { describeCaches } from './caches.js';
import { describeDeliveries } from './deliveries.js';
import { findEventProblems } from './event-problems.js';
import { findFlows } from './flows.js';
import { withoutRatesOf } from './internal-patterns.js';
import { namesOf, type Observation, serviceOf } from './observation.js';
import { compare, rankOf } from './order.js';
import { describePatterns } from './patterns.js';
import { FAILING, figuresOf, type Rates } from './rates.js';
import { findAvoided, findReplicaProblems } from './replica-problems.js';
import type { Figures, Overview, Problem, ReplicaView, ServiceView } from './views.js';
import { measureWorkloads } from './workloads.js';

/** Max problems of a service, besides those of its replicas. */
const MAX_PROBLEMS = 6;

/** Groups members into services, without those that have left. `hidden` patterns count only for problems. */
export function summarize(members: readonly Observation[], hidden: ReadonlySet<string> = new Set()): Overview {
  const names = namesOf(members);
  const groups = Map.groupBy(
    members.filter(({ member }) => member.state !== 'left'),
    serviceOf,
  );
  const shown = new Map([...groups].map(([name, replicas]) => [name, withoutRatesOf(hidden, replicas)]));
  const avoided = findAvoided(members);
  const incoming = Map.groupBy(
    withoutRatesOf(hidden, members).flatMap(({ rates }) => rates ?? []),
    row => row.to ?? '',
  );
  const deliveries = describeDeliveries(groups);
  const workloads = measureWorkloads(shown, deliveries);
  const running = [...groups].filter(([, replicas]) => replicas.some(({ member }) => member.state !== 'down'));
  const ratesByService = new Map(running.map(([name, replicas]) => [name, replicas.flatMap(each => each.rates ?? [])]));
  const services = [...shown].map(([name, replicas]): ServiceView => {
    const views = describeReplicas(replicas, names, findReplicaProblems(groups.get(name)!, avoided));
    const rates = replicas.some(each => each.rates) ? replicas.flatMap(each => each.rates ?? []) : undefined;
    const ofTraffic = [
      ...findStuckHandlers(ratesByService.get(name) ?? []),
      ...findEventProblems(name, ratesByService, deliveries),
      ...trafficProblems(rates ?? [], incoming.get(name) ?? []),
    ];
    const ofCaches = countCacheProblems(replicas.flatMap(findCacheProblems));
    const problems = [...pickWorst(ofTraffic), ...countProblems(views), ...ofCaches];
    return {
      name,
      replicas: views,
      healthy: views.filter(({ problem }) => problem === undefined).length,
      ...totalsOf(rates),
      workload: rates && workloads.get(name),
      patterns: describePatterns(replicas, names).filter(({ pattern }) => !hidden.has(pattern)),
      problems: problems.sort((a, b) => rankOf(a) - rankOf(b)),
    };
  });
  services.sort((a, b) => rankOf(a.problems[0]) - rankOf(b.problems[0]) || compare(a.name, b.name));
  return { services, flows: findFlows(shown), deliveries, caches: describeCaches(groups, names) };
}

function describeReplicas(
  replicas: readonly Observation[],
  names: ReadonlyMap<string, string>,
  problems: readonly (Problem | undefined)[],
): ReplicaView[] {
  return replicas
    .map(({ member: { id, zone }, status, rates }, i) => ({
      id,
      name: names.get(id)!,
      zone,
      version: status?.instance?.version,
      problem: problems[i],
      cacheProblem: findCacheProblems(replicas[i]).at(0),
      ...totalsOf(rates),
    }))
    .sort(
      (a, b) =>
        rankOf(a.problem) - rankOf(b.problem) ||
        rankOf(a.cacheProblem) - rankOf(b.cacheProblem) ||
        compare(a.name, b.name),
    );
}

function totalsOf(rates: readonly Rates[] | undefined): { handled?: Figures; sent?: Figures } {
  const of = (direction: string) => rates && figuresOf(rates.filter(row => row.direction === direction));
  return { handled: of('handled'), sent: of('sent') };
}

function findStuckHandlers(rates: readonly Rates[]): Problem[] {
  return rates.filter(row => row.stuck).map(({ pattern }) => ({ level: 'fail', text: `stuck handler for ${pattern}` }));
}

/** @param incoming the requests to the service as their callers count them, which includes timeouts. */
function trafficProblems(own: readonly Rates[], incoming: readonly Rates[]): Problem[] {
  const errorRatio = Math.max(figuresOf(incoming).errorRatio, totalsOf(own).handled!.errorRatio);
  const unsent = own.filter(row => row.kind === 'request' && row.direction === 'sent' && row.to === undefined);
  const texts = unsent.filter(({ errors }) => errors > 0).map(({ pattern }) => `no member for ${pattern}`);
  if (errorRatio > FAILING) texts.unshift(`${Math.round(100 * errorRatio)} % errors`);
  return texts.map(text => ({ level: 'fail', text }));
}

function pickWorst(problems: readonly Problem[]): Problem[] {
  const distinct = [...new Map(problems.map(problem => [problem.text, problem])).values()];
  return distinct.sort((a, b) => rankOf(a) - rankOf(b)).slice(0, MAX_PROBLEMS);
}

function countProblems(replicas: readonly ReplicaView[]): Problem[] {
  const problems = replicas.flatMap(({ problem }) => problem ?? []);
  return [...Map.groupBy(problems, ({ text }) => text)].map(([text, alike]) => ({
    level: alike[0].level,
    text: `${alike.length} ${text}`,
  }));
}
