// An emitter and the members of one queue group, as Nest applications.
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { createAppCluster, on, settle, startApp } from '../delivery/applications.js';
import { useVirtualTimers } from '../../support/nodes/virtual-timers.js';
import { numbers } from './servers.js';

export const keyed = (key, data) => (key === undefined ? data : new GwyhRecordBuilder(data).setKey(key).build());

/**
 * The workers of service "billing" handle `job`, and record each run. An event's data is `{ id, ms, failures }`: its
 * handler takes `ms`, and throws in the first `failures` attempts, or always at a worker that `isBroken`.
 */
export class Workers {
  readonly cluster = createAppCluster();
  readonly runs = [];
  readonly all = [];
  shop;

  /** @param extras those of the handler. */
  static async start(count, extras = {}, emitterOptions = {}) {
    const lab = Object.assign(new Workers(), { extras: { queue: 'workers', ...extras } });
    useVirtualTimers(lab.cluster.network);
    lab.shop = await startApp(lab.cluster, 'shop', [], emitterOptions);
    for (const _ of numbers(count)) await lab.add();
    await lab.pass(6_000);
    return lab;
  }

  get now() {
    return this.cluster.network.now();
  }

  /** The ids of the events that have succeeded, in that order. */
  get done() {
    const succeeded = this.runs.filter(run => run.endedAt < Infinity && !run.hasFailed);
    return succeeded.sort((a, b) => a.endedAt - b.endedAt).map(({ id }) => id);
  }

  /** The dead letters of all instances, as `[id, reason]`. */
  get givenUp() {
    return this.cluster.instances.flatMap(({ undelivered }) =>
      undelivered.map(({ data, reason }) => [data.id, reason]),
    );
  }

  async add(extras = this.extras, { controllers = [], ...options } = {}) {
    const handle = async ({ id, ms = 0, failures = 0 }, context) => {
      const run = { id, worker, attempt: context.getAttempt(), startedAt: this.now, endedAt: Infinity };
      this.runs.push(run);
      if (ms > 0) await this.cluster.sleep(ms);
      if (!worker.isRunning) return;
      run.endedAt = this.now;
      run.hasFailed = worker.isBroken || run.attempt <= failures;
      if (run.hasFailed) throw new Error('The job has failed.');
    };
    const worker = await startApp(this.cluster, 'billing', [on('job', extras, handle), ...controllers], options);
    this.all.push(worker);
    return worker;
  }

  emit(key, data, client = this.shop.client) {
    return client.emit('job', keyed(key, data));
  }

  pass(ms) {
    return this.cluster.pass(ms, ms > 2_000 ? 100 : 25);
  }

  /** Returns how long that took. */
  async close(instance) {
    const { now } = this;
    await settle(this.cluster, instance.app.close());
    return this.now - now;
  }

  crash(instance) {
    instance.isCut = true;
    instance.crash();
  }
}
