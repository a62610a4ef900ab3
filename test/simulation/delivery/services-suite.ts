import { expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createAppCluster, on, outcomeOf, separate, startApp } from './applications.js';

const ATTEMPTS = { once: 1, retried: 3 };

/** The groups of each pattern. False stands for a plain handler. */
const HANDLERS = { a: ['once'], b: ['retried'], c: [false], d: ['once', 'retried', false] };

/** Two services share their patterns and groups, while replicas fail, restart and are cut off. */
async function simulate(seed) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const conditions = { latencyMs: pick([0.2, 5, 30]), jitterMs: 1, loss: pick([0, 0.02, 0.1]), duplication: 0.01 };
  const cluster = createAppCluster(seed, conditions);
  const now = () => cluster.network.now();
  const events = [];
  const replicas = [];
  const start = async service => {
    const replica = { service, startedAt: now(), isHealthy: true, isDead: false, started: [], missedAt: -Infinity };
    const handle =
      group =>
      async ({ id }, context) => {
        if (replica.isDead) return;
        const run = { replica, group, attempt: context.getAttempt(), eventId: context.getEventId(), doneAt: Infinity };
        events[id].runs.push(run);
        if (!group) replica.started.push(events[id]);
        await cluster.sleep(pick([0, 0, 50, 600]));
        if (random.below(8) === 0) throw new Error('failed');
        if (!replica.isDead) run.doneAt = now();
      };
    const controllers = Object.entries(HANDLERS).flatMap(([pattern, groups]) =>
      groups.map(queue => on(pattern, { queue, attempts: ATTEMPTS[queue] }, handle(queue))),
    );
    replica.concurrency = pick([1, 100]);
    replica.instance = await startApp(cluster, service, controllers, { concurrency: replica.concurrency });
    replica.instance.node.on('missed', () => (replica.missedAt = now()));
    replicas.push(replica);
  };
  const emitter = await startApp(cluster, 'shop', [], { requestTimeoutMs: 6_000 });
  await start('mail');
  for (let i = random.below(3); i > 0; i--) await start('billing');
  await cluster.pass(pick([0, 3_000]));

  for (let id = 0; id < 100; id++) {
    const event = {
      id,
      pattern: pick(Object.keys(HANDLERS)),
      mode: pick(['confirmed', 'bound', 'unbound']),
      at: now(),
      runs: [],
    };
    const options = { confirm: event.mode === 'confirmed', timeoutMs: pick([500, 8_000]) };
    const client = event.mode === 'unbound' ? emitter.client : emitter.client.forService('billing', options);
    events.push(event);
    const emitted = client.emit(event.pattern, { id, text: 'x'.repeat(pick([0, 0, 0, 3_000])) });
    void outcomeOf(emitted).then(outcome =>
      Object.assign(event, { outcome, endedAt: now(), timeoutMs: options.timeoutMs }),
    );
    await cluster.pass(pick([0, 25, 300]));
    if (id % 16 !== 15) continue;
    const victim = pick(replicas.filter(each => each.service === 'billing' && each.isHealthy));
    const fault = victim ? pick(['start', 'stop', 'crash', 'cut']) : 'start';
    if (fault === 'start') await start('billing');
    else
      Object.assign(victim, { isHealthy: false, failedAt: now(), isDead: fault === 'crash', returns: fault === 'cut' });
    if (fault === 'cut') victim.hadJoined = victim.instance.node.members().length > 0;
    if (fault === 'stop') void victim.instance.app.close();
    if (fault === 'crash' || fault === 'cut') separate(cluster, victim.instance);
    if (fault === 'cut')
      void cluster.sleep(pick([1_000, 9_000, 25_000])).then(() => separate(cluster, victim.instance, false));
  }
  for (let s = 0; s < 120 && emitter.node.metrics().groupEventsPending > 0; s++) await cluster.pass(1_000, 100);
  // An event that was reported as not run must not run late.
  await cluster.pass(3_000, 100);
  if (replicas.some(each => each.returns)) await cluster.pass(60_000, 500);
  return { events, replicas, emitter };
}

function* findViolations({ pattern, mode, runs, outcome, at, endedAt, timeoutMs }, reports, replicas) {
  const isConfirmed = mode === 'confirmed' && outcome === 'done';
  const hasRun = some => some.some(run => (isConfirmed ? run.doneAt <= endedAt : run.doneAt < Infinity));
  const forAll = reports.filter(({ group, member }) => group === undefined && member === undefined);
  if (mode !== 'unbound' && runs.some(run => run.replica.service !== 'billing')) yield 'reached another service';
  if (mode === 'confirmed' ? !(endedAt - at <= timeoutMs + 100) : outcome !== 'done') yield 'emit() did not end';
  if (mode === 'confirmed' && isConfirmed !== (reports.length === 0)) yield 'the reports contradict emit()';
  if (outcome?.mayHaveRun === false && runs.length > 0) yield 'ran although its error denies that';
  for (const group of HANDLERS[pattern].filter(Boolean)) {
    const own = runs.filter(run => run.group === group);
    const told = [...forAll, ...reports.filter(report => report.group === group)];
    if (!hasRun(own) && told.length === 0) yield `neither ran nor was reported in ${group}`;
    if (told.length > 1) yield `was reported twice in ${group}`;
    if (told[0]?.mayHaveRun === false && own.length > 0) yield `ran in ${group} although its report denies that`;
    // An event that waited at a lost member keeps its attempt, and that member may only be cut off.
    const counted = own.filter(run => ATTEMPTS[group] === 1 || !run.replica.returns);
    if (
      new Set(counted.map(run => run.attempt)).size < counted.length ||
      own.some(run => run.attempt > ATTEMPTS[group])
    )
      yield `ran too often in ${group}`;
    if (told[0]?.reason === 'failed' && !own.some(run => run.attempt === ATTEMPTS[group])) yield 'had attempts left';
    if (new Set([...own, ...told].map(each => each.eventId)).size > 1) yield 'changed its id';
  }
  if (mode === 'unbound' || !HANDLERS[pattern].includes(false)) return;
  if (!hasRun(runs) && reports.length === 0) yield 'ran nowhere';
  for (const replica of replicas.filter(({ service }) => service === 'billing')) {
    const own = runs.filter(run => !run.group && run.replica === replica);
    const isReported =
      forAll.length > 0 || reports.some(({ group, member }) => !group && member === replica.instance.node.id);
    if (own.length > 1) yield 'ran twice on a replica';
    if (replica.isHealthy && replica.startedAt + 3_000 <= at && !hasRun(own) && !isReported) yield 'skipped a replica';
    // A replica that is cut off before it has met any member is unknown to the emitter, and joins when it returns.
    const wasListening = replica.startedAt + 3_000 <= at && replica.hadJoined;
    // An event that is withdrawn from the handlers' backlog has arrived, and its caller is told.
    const isWithdrawn = reports.some(
      ({ reason, member }) => reason === 'timeout' && member === replica.instance.node.id,
    );
    if (replica.returns && wasListening && own.length === 0 && replica.missedAt < at && !isWithdrawn)
      yield 'was neither handled nor missed after a partition';
  }
}

/** Compares the events of both kinds of client. Those that have waited for their service take a later place. */
function* findOvertaken({ started, concurrency, startedAt }, isServed) {
  const last = {};
  for (const { id, pattern, at } of started) {
    if (at < startedAt + 3_000 || !isServed(at)) continue;
    // With a limit, each pattern waits in a queue of its own.
    const queue = concurrency === 1 ? pattern : 'all';
    if (id < last[queue]) yield `${id} started after ${last[queue]}`;
    last[queue] = id;
  }
}

export function testServices(seeds) {
  it.each(seeds)('an event runs in its service or is reported, and reaches no other, seed %i', async seed => {
    const { events, replicas, emitter } = await simulate(seed);
    const violations = events.flatMap(event => {
      const reports = emitter.undelivered.filter(({ data }) => data?.id === event.id);
      return [...findViolations(event, reports, replicas)].map(
        text => `${event.mode} ${event.pattern} ${event.id}: ${text}`,
      );
    });
    expect(violations).toEqual([]);
    const isServed = at =>
      replicas.some(
        each => each.service === 'billing' && each.startedAt + 3_000 <= at && !(each.failedAt <= at + 15_000),
      );
    expect(replicas.flatMap(replica => [...findOvertaken(replica, isServed)])).toEqual([]);
    expect(emitter.node.metrics().groupEventsPending).toBe(0);
    expect(events.filter(({ mode, runs }) => mode !== 'unbound' && runs.length > 0).length).toBeGreaterThan(0);
  });
}
