import { lastValueFrom } from 'rxjs';
import type { Cluster, Handler, Instance } from '../../nodes/cluster.js';
import { ANY, Deliveries } from '../../nodes/deliveries.js';
import { type Kind, Workload } from '../../nodes/workload.js';
import type { Figures } from '../figures.js';
import type { Dice } from './dice.js';
import type { Plan } from './plan.js';

const PROMISED_MS = 15_000;

export interface Call {
  readonly kind: Kind;
  readonly pattern: string;
  readonly bytes: number;
  readonly key: number | undefined;
}

interface Payload {
  readonly id: number;
  /** A plain event's id among the deliveries to slow listeners. */
  readonly slowId?: number;
  readonly isJob?: boolean;
}

/** Sends and handles messages of all kinds. Jobs and slow listeners are measured apart, or they would hide other delays. */
export class Messages {
  private readonly invalidations: Workload;
  private readonly prompt: Deliveries;
  private readonly slow: Deliveries;
  private readonly jobs: Deliveries;
  private emits = 0;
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
  }

  get count(): number {
    return this.prompt.count + this.slow.count + this.jobs.count;
  }

  get isComplete(): boolean {
    return this.prompt.isComplete && this.slow.isComplete && this.jobs.isComplete;
  }

  /** The listeners start first. */
  isSlow({ host }: Instance): boolean {
    return host < this.plan.handlers.slowListeners;
  }

  handlers(): Handler[] {
    const { patterns, kinds } = this.plan.calls;
    const parts = patterns === 'ids' ? ['*'] : Array.from({ length: patterns }, (_, i) => i);
    const all = parts.flatMap((part): Handler[] => [
      { pattern: `plain.${part}`, handle: (data, instance) => this.handleEvent(data, instance) },
      { pattern: `group.${part}`, queue: 'billing', handle: (data, instance) => this.handleJob(data, instance) },
      { pattern: `request.${part}`, isRequest: true, handle: data => this.handleRequest(data) },
    ]);
    return all.filter(({ pattern }) => kinds.some(kind => pattern.startsWith(kind)));
  }

  draw(dice: Dice): Call {
    const { kinds, sizes, patterns, keys } = this.plan.calls;
    const kind = dice.pick(kinds);
    return {
      kind,
      pattern: `${kind}.${dice.below(patterns === 'ids' ? 1_000_000 : patterns)}`,
      bytes: dice.pick(sizes),
      key: kind === 'group' && keys > 0 ? dice.below(keys) : undefined,
    };
  }

  /** Resolves when the call has completed or failed. */
  async send(sender: Instance, call: Call): Promise<void> {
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
      ...prompt,
      lost: prompt.lost + slow.lost + jobs.lost,
      lostSilently: prompt.lostSilently + slow.lostSilently + jobs.lostSilently,
      silentlyLate: this.silentlyLate,
      emitMs: this.waitedMs / Math.max(1, this.emits),
      ...(this.plan.handlers.slowListeners > 0 && { slowP99Ms: slow.p99Ms }),
      ...(this.plan.calls.kinds.includes('group') && { jobP99Ms: jobs.p99Ms, finishedJobs: this.jobs.count }),
    };
  }

  private expectEvent(listeners: readonly Instance[]): Payload {
    const { cluster, prompt, slow } = this;
    const id = prompt.expect(listeners.filter(each => !this.isSlow(each)));
    const slowId = slow.expect(listeners.filter(each => this.isSlow(each)));
    cluster.network.schedule(cluster.now + PROMISED_MS, () => (this.silentlyLate += prompt.countUnaware(id)));
    return { id, slowId };
  }

  private async emit(sender: Instance, { pattern, bytes, key }: Call, payload: Payload): Promise<void> {
    const data = { ...payload, text: 'x'.repeat(bytes) };
    const event = key === undefined ? data : new this.cluster.library.GwyhRecordBuilder(data).setKey(key).build();
    try {
      await lastValueFrom(sender.client.emit(pattern, event), { defaultValue: undefined });
    } catch {
      if (!sender.hasCrashed) this.recordFailure(payload);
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

  private async handleEvent({ id, slowId }: Payload, listener: Instance): Promise<void> {
    if (!this.isSlow(listener)) return this.prompt.recordArrival(id, listener);
    this.slow.recordArrival(slowId!, listener);
    await this.cluster.sleep(this.plan.handlers.slowMs);
  }

  private async handleJob({ id }: Payload, worker: Instance): Promise<void> {
    await this.cluster.sleep(this.plan.handlers.jobMs);
    if (!worker.hasCrashed && !worker.hasExited) this.jobs.recordArrival(id, ANY);
  }

  private async handleRequest({ id }: Payload): Promise<number> {
    await this.cluster.sleep(this.plan.handlers.requestMs);
    return id;
  }
}
