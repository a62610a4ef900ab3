import { expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { useVirtualTimers } from '../../support/nodes/virtual-timers.js';
import { createAppCluster, on, separate, settle, startApp } from '../delivery/applications.js';

/** The handlers of the group. Only the second is safe to repeat. */
const ATTEMPTS = { 'job.once': 1, 'job.retried': 4 };
const WORKER_OPTIONS = { queue: 'jobs', gracePeriodMs: 8_000 };
const STEP_MS = 100;

const isBusy = ({ isGone, node }) => !isGone && node.metrics().groupEventsPending > 0;

/** One queue group whose workers are far behind their emitters. */
export class Backlog {
  readonly events = [];
  readonly cluster;

  /**
   * @param options.failEvery makes handlers throw.
   * @param options.keys gives events one of so many keys.
   * @param options.failingKey the one of them whose handlers always throw.
   * @param options.maxHandlerMs limits the time that a handler takes.
   * @param options.emitter further options of the emitters.
   */
  constructor(
    seed,
    readonly options = {},
  ) {
    this.random = new SeededRandom(seed);
    const conditions = { latencyMs: this.pick([0.2, 5, 30]), jitterMs: 1, loss: this.pick([0, 0, 0.02]) };
    this.cluster = createAppCluster(seed, conditions);
    this.concurrency = this.pick([1, 2, 5]);
    this.handlerMs = Math.min(this.concurrency * this.pick([100, 400]), (options.maxHandlerMs ?? Infinity) / 2);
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

  async startWorker({ isBroken = false } = {}) {
    const handle = async ({ id }, context) => {
      if (worker.isGone) return;
      const run = { worker, attempt: context.getAttempt(), eventId: context.getEventId(), startedAt: this.now };
      this.events[id].runs.push(run);
      await this.cluster.sleep(this.handlerMs * this.pick([0, 1, 2]));
      if (worker.isGone) return;
      run.endedAt = this.now;
      run.hasFailed = this.options.failEvery !== undefined && this.random.below(this.options.failEvery) === 0;
      run.hasFailed ||= isBroken || this.hasFailingKey(this.events[id]);
      if (run.hasFailed) throw new Error('The job has failed.');
    };
    const controllers = Object.entries(ATTEMPTS).map(([pattern, attempts]) => on(pattern, { attempts }, handle));
    const worker = await startApp(this.cluster, 'jobs', controllers, {
      ...WORKER_OPTIONS,
      concurrency: this.concurrency,
    });
  }

  hasFailingKey({ key }) {
    return key !== undefined && key === this.options.failingKey;
  }

  startEmitter() {
    return startApp(this.cluster, 'shop', [], this.options.emitter);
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
      await this.startEmitter();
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
    for (const service of services) await (service === 'jobs' ? this.startWorker() : this.startEmitter());
    await this.pass(2_000);
    const stopping = [];
    for (const instance of old) {
      instance.isStopping = true;
      stopping.push(instance.app.close().then(() => (instance.isGone = true)));
      await this.pass(this.pick([0, 100, 4_000]));
    }
    await settle(this.cluster, Promise.all(stopping));
  }

  /** The only emitter closes before its successor starts, which emits at once. */
  async replaceEmitter() {
    await this.stop(this.active('shop')[0]);
    this.emit(await this.startEmitter(), this.pick([5, 40]));
  }

  /** Every instance stops, in any order. The emitter then starts first, and emits before there is a worker. */
  async restartEverything() {
    const running = () => this.cluster.instances.filter(({ isStopping }) => !isStopping);
    const stopping = [];
    while (running().length > 0) {
      const instance = this.pick(running());
      instance.isStopping = true;
      stopping.push(instance.app.close().then(() => (instance.isGone = true)));
      await this.pass(this.pick([0, 100, 2_000]));
    }
    await settle(this.cluster, Promise.all(stopping));
    this.restartedAt = this.events.length;
    this.emit(await this.startEmitter(), 30);
    await this.pass(this.pick([0, 1_000, 8_000, 20_000]));
    await startApp(this.cluster, 'gateway');
    await this.startWorker();
    await this.pass(3_000);
  }

  /** @param workers the options of those that run from the start. */
  async run(steps, { workers = [{}], rounds = 7, events = 200 } = {}) {
    await startApp(this.cluster, 'gateway');
    await this.startEmitter();
    for (const options of workers) await this.startWorker(options);
    await this.pass(3_000);
    this.emit(this.active('shop')[0], events);
    for (let i = 0; i < rounds; i++) {
      await this.pass(this.pick([0, 300, 3_000]));
      await this.pick(steps)();
    }
    // A crash is reported once the instance has been silent for 20 s.
    if (this.cluster.instances.some(({ hasCrashed }) => hasCrashed)) await this.pass(25_000);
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

  /** The events that have vanished with a worker, beyond those that the warnings of other instances count. */
  countUnwitnessed() {
    const reported = new Set(this.reports.map(({ data }) => data?.id));
    const hasVanished = ({ id, emitter, runs }) =>
      !emitter.hasCrashed && !reported.has(id) && !runs.some(({ hasFailed }) => hasFailed === false);
    const counts = this.cluster.warnings.map(line =>
      Number(/up to (\d+) events? may have been lost/.exec(line)?.[1] ?? 0),
    );
    return Math.max(0, this.events.filter(hasVanished).length - counts.reduce((sum, count) => sum + count, 0));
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
    expect(backlog.countUnwitnessed()).toBe(0);
  });
}
