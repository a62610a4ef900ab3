import type { Cluster } from '../../nodes/cluster.js';
import { drain } from '../../nodes/workload.js';
import type { Application } from './application.js';
import type { Fleet } from './fleet.js';
import { NewService } from './new-service.js';
import { isWithin, type ShortagePlan } from './plan.js';

/** Gives each instance its CPU quota, and adds or kills an instance during the shortage. */
export class Shortage {
  /** The listener that was added. */
  added: Application | undefined;
  readonly newService: NewService | undefined;
  private addedHost: number | undefined;
  private startedAt = Infinity;

  constructor(
    private readonly cluster: Cluster,
    private readonly fleet: Fleet,
    private readonly plan: ShortagePlan,
  ) {
    if (plan.newServiceMs) this.newService = new NewService(cluster);
  }

  get endsAt(): number {
    return this.startedAt + this.plan.atMs + this.plan.forMs;
  }

  quotaOf(host: number): number {
    const { plan } = this;
    return this.affects(host) && isWithin(plan, this.cluster.now - this.startedAt) ? plan.quotaMs : plan.usualQuotaMs;
  }

  async run(): Promise<void> {
    const { addsAtMs, killsAtMs } = this.plan;
    this.startedAt = this.cluster.now;
    await Promise.all([addsAtMs && this.add(addsAtMs), killsAtMs && this.killAt(killsAtMs)]);
    if (this.newService) await this.killAfterEvents(this.newService);
  }

  private affects(host: number): boolean {
    if (host === this.addedHost) return false;
    const isEmitter = this.fleet.roles[host] === 'emitter';
    return { one: host === 0, 'every-other': host % 2 === 0, emitters: isEmitter, all: true }[this.plan.instances];
  }

  private async add(atMs: number): Promise<void> {
    const { cluster, fleet } = this;
    await cluster.sleep(atMs);
    const address = cluster.network.newAddress();
    this.addedHost = cluster.hostOf(address);
    fleet.listed.add(address);
    this.added = await fleet.startAt(address, 'listener', service => this.newService?.serviceOf(service) ?? service);
  }

  private async killAt(atMs: number): Promise<void> {
    await this.cluster.sleep(atMs);
    const victim = this.findVictim();
    if (victim !== undefined) this.fleet.kill(victim);
  }

  private async killAfterEvents(newService: NewService): Promise<void> {
    const victim = this.findVictim()!;
    await newService.emitUntilKill(victim, this.added!, this.plan.newServiceMs!);
    this.fleet.kill(victim);
    await drain(this.cluster, newService.deliveries);
  }

  private findVictim(): Application | undefined {
    const { listener, emitter } = this.fleet.places;
    return [...listener, ...emitter].findLast(each => each !== undefined && this.affects(each.host));
  }
}
