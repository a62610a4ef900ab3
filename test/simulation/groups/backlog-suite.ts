import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createAppCluster, on, separate, settle, startApp } from '../delivery/applications.js';

/** The handlers of the group. Only the second is safe to repeat. */
const ATTEMPTS = { 'job.once': 1, 'job.retried': 4 };
const WORKER_OPTIONS = { queue: 'jobs', gracePeriodMs: 8_000 };
const STEP_MS = 100;

const isBusy = ({ isGone, node }) => !isGone && node.metrics().groupEventsPending > 0;

/** Grace periods follow the global timers, so these run on the virtual clock. */
export function useVirtualTimers(network) {
  vi.stubGlobal('setTimeout', (run, ms = 0) => {
    const timer = { cancel: network.schedule(network.now() + ms, () => run()), unref: () => timer };
    return timer;
  });
  vi.stubGlobal('clearTimeout', timer => timer?.cancel?.());
  onTestFinished(() => vi.unstubAllGlobals());
}

/** One queue group whose workers are far behind their emitters. */
export class Backlog {
  readonly events = [];
  readonly cluster;

  /** @param options `failEvery` makes handlers throw, and `keys` gives events one of so many keys. */
  constructor(
    seed,
    readonly options = {},
  ) {
    this.random = new SeededRandom(seed);
    const conditions = { latencyMs: this.pick([0.2, 5, 30]), jitterMs: 1, loss: this.pick([0, 0, 0.02]) };
    this.cluster = createAppCluster(seed, conditions);
    this.concurrency = this.pick([1, 2, 5]);
    this.handlerMs = this.concurrency * this.pick([100, 400]);
    useVirtualTimers(this.cluster.network);
  }

  get now() {
    return this.cluster.network.now();
  }

  get reports() {
    return this.cluster.instances.flatMap(({ undelivered }) => undelivered);
  }

  pick(list) {
    return list[this.random.below(list.length)];
  }

  active(service) {
    return this.cluster.instances.filter(each => each.service === service && !each.isStopping && !each.isCut);
  }

  pass(ms) {
    return this.cluster.pass(ms, STEP_MS);
  }

  async startWorker() {
    const handle = async ({ id }, context) => {
      if (worker.isGone) return;
      const run = { worker, attempt: context.getAttempt(), eventId: context.getEventId(), startedAt: this.now };
      this.events[id].runs.push(run);
      await this.cluster.sleep(this.handlerMs * this.pick([0, 1, 2]));
      if (worker.isGone) return;
      run.endedAt = this.now;
      run.hasFailed = this.options.failEvery !== undefined && this.random.below(this.options.failEvery) === 0;
      if (run.hasFailed) throw new Error('The job has failed.');
    };
    const controllers = Object.entries(ATTEMPTS).map(([pattern, attempts]) => on(pattern, { attempts }, handle));
    const worker = await startApp(this.cluster, 'jobs', controllers, {
      ...WORKER_OPTIONS,
      concurrency: this.concurrency,
    });
  }

  emit(emitter, count) {
    const { keys } = this.options;
    for (let i = 0; i < count; i++) {
      const key = keys && this.pick([undefined, 'hot', this.random.below(keys), this.random.below(keys)]);
      const event = { id: this.events.length, emitter, key, pattern: this.pick(Object.keys(ATTEMPTS)), runs: [] };
      const client = this.pick([emitter.client, emitter.client.forService('jobs')]);
      const record = new GwyhRecordBuilder({ id: event.id, text: 'x'.repeat(this.pick([0, 0, 0, 0, 5_000])) });
      this.events.push(event);
      client.emit(event.pattern, (key === undefined ? record : record.setKey(key)).build());
    }
  }

  async stop(instance) {
    instance.isStopping = true;
    await settle(this.cluster, instance.app.close());
    instance.isGone = true;
  }

  crash(instance) {
    instance.isGone = instance.hasCrashed = true;
    separate(this.cluster, instance);
  }

  /** At least one worker stays, as in a deploy with a readiness check. */
  readonly orderly = {
    emit: () => this.emit(this.pick(this.active('shop')), this.pick([5, 100])),
    scaleUp: () => this.startWorker(),
    scaleDown: () =>
      this.active('jobs').length > 1 && this.pass(2_000).then(() => this.stop(this.pick(this.active('jobs')))),
    script: async () => {
      const script = await startApp(this.cluster, 'cron');
      this.emit(script, this.pick([1, 60]));
      await this.stop(script);
    },
    deployEmitter: () => this.replace(['shop']),
    deployWorker: () => this.replace(['jobs']),
    deployBoth: () =>
      this.replace(
        this.pick([
          ['shop', 'jobs'],
          ['jobs', 'shop'],
        ]),
      ),
  };

  readonly faults = {
    crashWorker: async () => {
      this.crash(this.pick(this.active('jobs')));
      await this.startWorker();
    },
    crashEmitter: async () => {
      this.crash(this.pick(this.active('shop')));
      await startApp(this.cluster, 'shop');
    },
    partition: async () => {
      const victim = this.pick([...this.active('jobs'), ...this.active('shop')]);
      this.hasPartitioned = true;
      separate(this.cluster, victim);
      await this.pass(this.pick([2_000, 9_000, 25_000]));
      separate(this.cluster, victim, false);
      await this.pass(5_000);
    },
  };

  /** Starts the successors, and then stops one instance of each service, nearly at once. */
  async replace(services) {
    const old = services.map(service => this.pick(this.active(service)));
    for (const service of services) await (service === 'jobs' ? this.startWorker() : startApp(this.cluster, service));
    await this.pass(2_000);
    const stopping = [];
    for (const instance of old) {
      instance.isStopping = true;
      stopping.push(instance.app.close().then(() => (instance.isGone = true)));
      await this.pass(this.pick([0, 100, 4_000]));
    }
    await settle(this.cluster, Promise.all(stopping));
  }

  async run(steps) {
    await startApp(this.cluster, 'gateway');
    await startApp(this.cluster, 'shop');
    await this.startWorker();
    await this.pass(3_000);
    this.emit(this.active('shop')[0], 200);
    for (let i = 0; i < 7; i++) {
      await this.pass(this.pick([0, 300, 3_000]));
      await this.pick(steps)();
    }
    const hasRecentRuns = () => this.events.some(({ runs }) => runs.at(-1)?.startedAt > this.now - 25_000);
    for (let i = 0; i < 200 && (this.cluster.instances.some(isBusy) || hasRecentRuns()); i++) await this.pass(5_000);
  }

  /** What holds whatever fails. */
  *findViolations({ id, pattern, runs, emitter }) {
    const reports = this.reports.filter(({ data }) => data?.id === id);
    const hasSucceeded = runs.some(({ hasFailed }) => hasFailed === false);
    // A crash takes the events that the instance owns with it. A worker owns those of an emitter that is gone.
    const isOwnerLost =
      emitter.hasCrashed ||
      ((emitter.isGone || this.hasPartitioned) && this.cluster.instances.some(each => each.hasCrashed));
    if (!hasSucceeded && reports.length === 0 && !isOwnerLost) yield 'neither ran nor was reported';
    if (ATTEMPTS[pattern] === 1 && runs.length > 1) yield 'ran twice';
    if (runs.some(({ attempt }) => attempt > ATTEMPTS[pattern])) yield 'had too many attempts';
    if (runs.length > 0 && reports.length > 0 && reports.every(({ mayHaveRun }) => !mayHaveRun))
      yield 'ran although its report denies that';
    if (new Set([...runs, ...reports].map(({ eventId }) => eventId)).size > 1) yield 'changed its id';
  }

  /** What holds without crashes and partitions. */
  *findDisorder({ id, pattern, runs }) {
    const reasons = this.reports.filter(({ data }) => data?.id === id).map(({ reason }) => reason);
    const hasFailed = runs.length > 0 && runs.every(run => run.hasFailed);
    if (runs.some((run, i) => run.attempt !== i + 1)) yield `had the attempts ${runs.map(run => run.attempt)}`;
    if (runs.slice(0, -1).some(run => !run.hasFailed)) yield 'ran again after a success';
    if (hasFailed && runs.length !== ATTEMPTS[pattern]) yield 'had attempts left';
    if (String(reasons) !== (hasFailed ? 'failed' : '')) yield `was reported as ${reasons}`;
  }

  listProblems(...finders) {
    const describe = event =>
      finders.flatMap(find => [...find.call(this, event)].map(text => `${event.pattern} ${event.id} ${text}`));
    const busy = this.cluster.instances.filter(isBusy).map(({ service }) => `${service} still has events`);
    return [...busy, ...this.events.flatMap(describe)].slice(0, 10);
  }
}

export function testBacklogs(seeds) {
  it.each(seeds)('scaling, scripts and deploys run every event of a backlog once, seed %i', async seed => {
    const backlog = new Backlog(seed, { failEvery: seed % 2 === 0 ? 5 : undefined });
    await backlog.run(Object.values(backlog.orderly));
    expect(backlog.listProblems(backlog.findViolations, backlog.findDisorder)).toEqual([]);
  });

  it.each(seeds)('crashes and partitions repeat only safe events, and lose none silently, seed %i', async seed => {
    const backlog = new Backlog(seed, { failEvery: 10 });
    await backlog.run([...Object.values(backlog.orderly), ...Object.values(backlog.faults)]);
    expect(backlog.listProblems(backlog.findViolations)).toEqual([]);
  });
}
