import type { Cluster, Handler, Instance } from '../../nodes/cluster.js';
import { ANY, type Deliveries } from '../../nodes/deliveries.js';
import type { Figures } from '../figures.js';
import { HandlerStarts } from './handler-starts.js';
import { hasHealthyNetwork, isCutOff, type Plan } from './plan.js';

/** What the handlers need to know of an event. It stays outside the payload, whose size is planned. */
export interface SentEvent {
  readonly senderHost: number;
  /** Rises with each event or job. */
  readonly sequence: number;
  readonly pattern: string;
  readonly key: number | undefined;
  /** How many of its first runs throw. */
  readonly failingRuns: number;
}

export interface Payload {
  readonly id: number;
  /** A plain event's id among the deliveries to slow listeners. */
  readonly slowId?: number;
  readonly isJob?: boolean;
}

/** Handles the messages in all applications, and knows which duplicates and swaps the manual rules out. */
export class Receivers {
  private readonly starts = new HandlerStarts();
  private readonly sentEvents = new Map<number, SentEvent>();
  private readonly sentJobs = new Map<number, SentEvent>();
  private reruns = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: Plan,
    private readonly deliveries: Readonly<Record<'prompt' | 'slow' | 'jobs', Deliveries>>,
  ) {}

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
      { pattern: `request.${part}`, isRequest: true, handle: (data, instance) => this.handleRequest(data, instance) },
    ]);
    return all.filter(({ pattern }) => kinds.some(kind => pattern.startsWith(kind)));
  }

  expect({ id, isJob }: Payload, event: SentEvent): void {
    (isJob ? this.sentJobs : this.sentEvents).set(id, event);
  }

  figures(): Figures {
    return { ...this.starts.figures, reruns: this.reruns };
  }

  private async handleEvent({ id, slowId }: Payload, listener: Instance): Promise<void> {
    const { senderHost, sequence, pattern, failingRuns } = this.sentEvents.get(id)!;
    const { concurrency, slowMs } = this.plan.handlers;
    // While one pattern waits for its limit, the others start ahead of it.
    const scope = concurrency === undefined ? 'events' : pattern;
    this.starts.count(`event ${id} at ${listener.host}`);
    this.starts.checkOrder(`${scope} from ${senderHost} at ${listener.host}`, sequence);
    const isSlow = this.isSlow(listener);
    const { slow, prompt } = this.deliveries;
    this.atOwnTime(listener, () =>
      isSlow ? slow.recordArrival(slowId!, listener) : prompt.recordArrival(id, listener),
    );
    this.compute(listener);
    if (isSlow) await this.cluster.sleep(slowMs);
    if (failingRuns > 0) throw new Error('The event failed.');
  }

  /** A job counts as finished once it has succeeded, or has used all its attempts. */
  private async handleJob({ id }: Payload, worker: Instance): Promise<void> {
    const { senderHost, sequence, key, failingRuns } = this.sentJobs.get(id)!;
    const attempts = this.plan.failures?.attempts ?? 1;
    const neededRuns = Math.min(failingRuns + 1, attempts);
    const mayRerun = attempts > 1 && this.mayLoseWorkers();
    const run = this.starts.count(`job ${id}`, mayRerun ? Infinity : neededRuns);
    if (run > neededRuns) this.reruns++;
    // A key moves on from a worker that is cut off.
    const isOrdered = key !== undefined && run <= neededRuns && !isCutOff(this.plan, worker.host);
    if (isOrdered) this.starts.checkOrder(`key ${key} from ${senderHost}`, sequence);
    if (keepsServiceOrder(this.plan)) this.starts.checkOrder(`events from ${senderHost} at ${worker.host}`, sequence);

    this.compute(worker);
    await this.cluster.sleep(this.plan.handlers.jobMs);
    this.atOwnTime(worker, () => {
      if (run >= neededRuns && !worker.hasCrashed && !worker.hasExited) this.deliveries.jobs.recordArrival(id, ANY);
    });
    if (run <= failingRuns) throw new Error('The job failed.');
  }

  private async handleRequest({ id }: Payload, server: Instance): Promise<number> {
    this.starts.count(`request ${id}`);
    this.compute(server);
    await this.cluster.sleep(this.plan.handlers.requestMs);
    return id;
  }

  private compute({ eventLoop }: Instance): void {
    const { computeMs } = this.plan.handlers;
    if (computeMs) eventLoop!.compute(computeMs);
  }

  /** An instance that computes is ahead of the cluster's clock. Without this wait, handlers in a row would seem to take no time. */
  private atOwnTime({ eventLoop }: Instance, record: () => void): void {
    const { network, now } = this.cluster;
    const at = eventLoop?.network.now() ?? now;
    if (at > now) network.schedule(at, record);
    else record();
  }

  /** A job with `attempts` runs again if its worker falls silent. */
  private mayLoseWorkers(): boolean {
    return mayFallSilent(this.plan) || this.cluster.instances.some(each => each.hasCrashed);
  }
}

function mayFallSilent(plan: Plan): boolean {
  return !hasHealthyNetwork(plan) || plan.handlers.computeMs !== undefined;
}

/** Jobs for one service start in order with its plain events, unless something makes them wait or move. */
function keepsServiceOrder(plan: Plan): boolean {
  const { calls, handlers, failures, deploy } = plan;
  const mayWait = calls.keys > 0 || handlers.concurrency !== undefined || failures !== undefined;
  const mayMove = deploy !== undefined || mayFallSilent(plan);
  return calls.confirms === true && !mayWait && !mayMove;
}
