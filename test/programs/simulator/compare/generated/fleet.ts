import type { Cluster } from '../../nodes/cluster.js';
import { type Application, type ApplicationService, startApplication } from './application.js';
import type { ClusterPlan, DeployPlan, Role } from './plan.js';

const REPLACED_PER_ROLE = 3;
/** How long a successor runs before it takes over. It is fixed, so that every build gets the same calls. */
const STARTUP_MS = 2_000;

/** Starts, replaces and kills the applications. */
export class Fleet {
  /** The applications that take calls. A place is empty while its application is being replaced. */
  readonly places: Record<Role, (Application | undefined)[]> = { listener: [], bystander: [], emitter: [] };
  /** By host number. */
  readonly roles: Role[] = [];
  /** The addresses in DNS. */
  readonly listed = new Set<string>();
  /** The longest time from a call of `close()` until its end or a kill. */
  longestCloseMs = 0;
  private readonly unclosed = new Set<Application>();
  private readonly closings: Promise<void>[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly serviceOf: (role: Role, host: number) => ApplicationService,
    private readonly onStart: (application: Application) => void,
  ) {}

  async form(plan: ClusterPlan): Promise<void> {
    for (const role of ['listener', 'bystander', 'emitter'] as const) {
      for (let i = 0; i < plan[`${role}s`]; i++) {
        this.places[role].push(await this.start(role));
        await this.cluster.sleep(50);
      }
    }
    await this.cluster.sleep(plan.idleMs);
  }

  async start(role: Role, adapt = (service: ApplicationService) => service): Promise<Application> {
    const address = this.cluster.network.newAddress();
    this.listed.add(address);
    return this.startAt(address, role, adapt);
  }

  /** Does not list the address in DNS. */
  async startAt(
    address: string,
    role: Role,
    adapt: (service: ApplicationService) => ApplicationService,
  ): Promise<Application> {
    const host = this.cluster.hostOf(address);
    this.roles[host] = role;
    const application = await startApplication(this.cluster, adapt(this.serviceOf(role, host)), address);
    this.unclosed.add(application);
    this.onStart(application);
    return application;
  }

  async close(application: Application): Promise<void> {
    application.stoppedAt = this.cluster.now;
    this.listed.delete(application.address);
    this.unclosed.delete(application);
    const closing = application.context.close();
    this.closings.push(closing);
    await closing;
    application.hasExited = true;
    if (!application.hasCrashed) this.recordEnd(application);
  }

  kill(application: Application): void {
    this.cluster.crash(application);
    this.listed.delete(application.address);
  }

  /** The library refers to open applications, which would fill the heap and meet those of later runs. */
  async dispose(): Promise<void> {
    for (const application of this.unclosed) void this.close(application);
    await Promise.all(this.closings);
  }

  async deploy(plan: DeployPlan): Promise<void> {
    await this.cluster.sleep(plan.atMs);
    const replacements: Promise<void>[] = [];
    for (const role of plan.order) {
      for (const place of this.places[role].slice(0, REPLACED_PER_ROLE).keys()) {
        replacements.push(this.replace(role, place, plan));
        await this.cluster.sleep(plan.gapMs);
      }
    }
    await Promise.all(replacements);
  }

  private async replace(role: Role, place: number, { surges, killAfterMs }: DeployPlan): Promise<void> {
    const places = this.places[role];
    const old = places[place]!;
    places[place] = surges ? await this.startSuccessor(role) : undefined;
    if (killAfterMs === 0) this.cluster.crash(old);
    void this.close(old);
    await this.cluster.sleep(killAfterMs);
    if (!old.hasExited) {
      this.cluster.crash(old);
      this.recordEnd(old);
    }
    places[place] ??= await this.startSuccessor(role);
  }

  private recordEnd({ stoppedAt }: Application): void {
    this.longestCloseMs = Math.max(this.longestCloseMs, this.cluster.now - stoppedAt);
  }

  private async startSuccessor(role: Role): Promise<Application> {
    const successor = await this.start(role);
    await this.cluster.sleep(STARTUP_MS);
    return successor;
  }
}
