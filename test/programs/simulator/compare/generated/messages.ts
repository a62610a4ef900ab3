import { lastValueFrom } from 'rxjs';
import type { Cluster, Instance } from '../../nodes/cluster.js';
import { ANY, Deliveries } from '../../nodes/deliveries.js';
import { type Kind, Workload } from '../../nodes/workload.js';
import type { Figures } from '../figures.js';
import type { Application } from './application.js';
import type { Dice } from './dice.js';
import type { Plan } from './plan.js';
import { type Payload, Receivers, type SentEvent } from './receivers.js';

/** Within this time, a listener handles an event or raises `missed`. */
export const PROMISED_MS = 15_000;

export interface Call extends Omit<SentEvent, 'senderHost' | 'sequence'> {
  readonly kind: Kind;
  readonly bytes: number;
}

/** Sends messages of all kinds. Jobs and slow listeners are measured apart, or they would hide other delays. */
export class Messages {
  readonly receivers: Receivers;
  private readonly invalidations: Workload;
  private readonly prompt: Deliveries;
  private readonly slow: Deliveries;
  private readonly jobs: Deliveries;
  private nextSequence = 0;
  private emits = 0;
  private failedEmits = 0;
  private waitedMs = 0;
  private silentlyLate = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: Plan,
  ) {
    this.invalidations = new Workload(cluster, 'cache');
    this.prompt = this.invalidations.deliveries;
    this.slow = new Deliveries(cluster);
    this.jobs = new Deliveries(cluster);
    this.receivers = new Receivers(cluster, plan, { prompt: this.prompt, slow: this.slow, jobs: this.jobs });
  }

  get count(): number {
    return this.prompt.count + this.slow.count + this.jobs.count;
  }

  get isComplete(): boolean {
    return this.prompt.isComplete && this.slow.isComplete && this.jobs.isComplete;
  }

  get lastLateAt(): number {
    return Math.max(this.prompt.lastLateAt, this.jobs.lastLateAt);
  }

  draw(dice: Dice): Call {
    const { kinds, sizes, patterns, keys } = this.plan.calls;
    const { failures } = this.plan;
    const kind = dice.pick(kinds);
    return {
      kind,
      pattern: `${kind}.${dice.below(patterns === 'ids' ? 1_000_000 : patterns)}`,
      bytes: dice.pick(sizes),
      key: kind === 'group' && keys > 0 ? dice.below(keys) : undefined,
      failingRuns: failures && dice.chance(failures.share) ? dice.count(1, failures.attempts) : 0,
    };
  }

  /** Resolves when the call has completed or failed. */
  async send(sender: Application, call: Call): Promise<void> {
    const { cluster } = this;
    if (sender.hasCrashed) return;
    if (call.kind === 'request') return this.request(sender, call);
    const calledAt = cluster.now;
    const others = cluster.running().filter(each => each !== sender);
    if (call.kind === 'cache')
      await this.invalidations.send(
        sender,
        others.filter(each => each.cache),
        '',
        '',
      );
    else if (call.kind === 'group') await this.emit(sender, call, { id: this.jobs.expect([ANY]), isJob: true });
    else await this.emit(sender, call, this.expectEvent(others.filter(each => each.service.name === 'billing')));
    if (sender.hasCrashed) return;
    this.emits++;
    this.waitedMs += cluster.now - calledAt;
  }

  recordFailure(data: unknown): void {
    const { id, slowId, isJob } = data as Payload;
    (isJob ? this.jobs : this.prompt).recordFailure(id);
    if (slowId !== undefined) this.slow.recordFailure(slowId);
  }

  figures(): Figures {
    const undelivered = this.cluster.total('broadcastsUndelivered');
    const prompt = this.prompt.figures(undelivered);
    const slow = this.slow.figures(undelivered);
    const jobs = this.jobs.figures(this.cluster.total('groupEventsLost'));
    return {
      ...this.receivers.figures(),
      failedEmits: this.failedEmits,
      lost: prompt.lost + slow.lost + jobs.lost,
      lostSilently: prompt.lostSilently + slow.lostSilently + jobs.lostSilently,
      silentlyLate: this.silentlyLate,
      emitMs: this.waitedMs / Math.max(1, this.emits),
      ...(this.plan.calls.kinds.includes('group') && { finishedJobs: this.jobs.count }),
      // Without a delivery, the delay is unknown rather than zero.
      ...(this.prompt.count > 0 && { p50Ms: prompt.p50Ms, p99Ms: prompt.p99Ms }),
      ...(this.slow.count > 0 && { slowP99Ms: slow.p99Ms }),
      ...(this.jobs.count > 0 && { jobP99Ms: jobs.p99Ms }),
    };
  }

  private expectEvent(listeners: readonly Instance[]): Payload {
    const { cluster, prompt, slow } = this;
    const id = prompt.expect(listeners.filter(each => !this.receivers.isSlow(each)));
    const slowId = slow.expect(listeners.filter(each => this.receivers.isSlow(each)));
    cluster.network.schedule(cluster.now + PROMISED_MS, () => (this.silentlyLate += prompt.countUnaware(id)));
    return { id, slowId };
  }

  private async emit(sender: Application, call: Call, payload: Payload): Promise<void> {
    const { pattern, bytes, key } = call;
    this.receivers.expect(payload, { ...call, senderHost: sender.host, sequence: this.nextSequence++ });
    const client = this.plan.calls.confirms ? sender.client.forService('billing', { confirm: true }) : sender.client;
    const data = { ...payload, text: 'x'.repeat(bytes) };
    const event = key === undefined ? data : new sender.service.library.GwyhRecordBuilder(data).setKey(key).build();
    try {
      await lastValueFrom(client.emit(pattern, event), { defaultValue: undefined });
    } catch {
      if (sender.hasCrashed) return;
      this.failedEmits++;
      this.recordFailure(payload);
    }
  }

  private async request({ client }: Instance, { pattern, bytes }: Call): Promise<void> {
    const id = this.prompt.expect([ANY]);
    try {
      await lastValueFrom(client.send(pattern, { id, text: 'x'.repeat(bytes) }));
      this.prompt.recordArrival(id, ANY);
    } catch {
      this.prompt.recordFailure(id);
    }
  }
}
