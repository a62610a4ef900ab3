import { isIP } from 'node:net';
import { runInVirtualTime } from '../../nodes/clock.js';
import { Cluster } from '../../nodes/cluster.js';
import { DedicatedCpu, QuotaCpu } from '../../nodes/cpu.js';
import type { Library } from '../../nodes/library.js';
import { drain } from '../../nodes/workload.js';
import type { Column, Figures } from '../figures.js';
import { Links } from '../scenarios/links.js';
import type { Run } from '../scenarios/measure.js';
import type { Application, ApplicationService } from './application.js';
import { BUSY_HOST, BusyListener } from './busy-listener.js';
import { delaysOf, limitEmitters, limitListeners } from './conditions.js';
import { Database, FORGOTTEN_KEY } from './database.js';
import { Dice } from './dice.js';
import { Fleet } from './fleet.js';
import { LateJoinNotices } from './late-join-notices.js';
import { Latecomer } from './latecomer.js';
import { type Call, Messages } from './messages.js';
import { isCutOff, isWithin, type Plan, type Role } from './plan.js';
import { Shortage } from './shortage.js';

const DNS_SAMPLE = 3;
const LATE_CALLS = 5;
/** A build that lacks a cache option does not pay for it, and so sets no standard in these columns. */
const OPTION_COSTS: readonly Column[] = ['loads', 'failedReads', 'bytes', 'zoneBytes', 'datagrams', 'warnings'];

/** How long a job waits for its group's next worker. */
const WORKER_WAIT_MS = 600_000;

/** One run of a generated scenario. The seed decides the calls and the fate of each datagram. */
export class PlanTrial {
  private readonly dice: Dice;
  private readonly links: Links;
  private readonly cluster: Cluster;
  private readonly fleet: Fleet;
  private readonly messages: Messages;
  private readonly database: Database | undefined;
  private readonly latecomer: Latecomer | undefined;
  private readonly shortage: Shortage | undefined;
  private readonly busyListener: BusyListener | undefined;
  private readonly lateCalls: Call[];
  private readonly notices = new LateJoinNotices();
  private startedAt = Infinity;
  private isOver = false;
  private missed = 0;

  constructor(
    library: Library,
    private readonly mixedLibrary: Library,
    private readonly plan: Plan,
    seed: number,
  ) {
    this.dice = new Dice(seed).fork();
    this.links = new Links({ zoneOf: host => host % plan.cluster.zones, apartMs: plan.network.apartMs }, seed);
    this.cluster = new Cluster(library, this.links, seed);
    this.messages = new Messages(this.cluster, plan);
    this.database =
      plan.cache &&
      new Database(this.cluster, plan.cache, plan.calls.confirms ?? false, this.dice.fork(), writer =>
        this.fleet.kill(writer),
      );
    this.fleet = new Fleet(
      this.cluster,
      (role, host) => this.serviceOf(role, host),
      application => this.countMissed(application),
    );
    this.latecomer = plan.lateJoin && new Latecomer(this.cluster, this.fleet, plan.lateJoin);
    this.lateCalls = Array.from({ length: LATE_CALLS }, () => this.messages.draw(this.dice));
    const { cluster } = this;
    const shortage = plan.shortage && new Shortage(cluster, this.fleet, plan.shortage);
    if (shortage) {
      const quotaOf = (host: number): number => shortage.quotaOf(host);
      cluster.cpu = new QuotaCpu(cluster.network, this.dice.fork(), quotaOf, plan.shortage?.readsPerTurn);
    } else if (plan.handlers.computeMs) {
      cluster.cpu = new DedicatedCpu(cluster.network);
    }
    this.shortage = shortage;
    this.busyListener = plan.longTurns && new BusyListener(cluster, plan, plan.longTurns, this.dice.fork());
  }

  run(): Promise<Run> {
    const { cluster, links, fleet, plan, dice } = this;
    return runInVirtualTime(cluster.network, async () => {
      this.connect(dice.fork());
      await fleet.form(plan.cluster);
      links.loss = plan.network.loss;
      if (plan.limit) limitEmitters(links, plan.limit, host => fleet.roles[host] === 'emitter');
      if (plan.downlinks) limitListeners(links, plan.downlinks);

      this.startedAt = cluster.now;
      cluster.warnings.length = 0;
      links.zoneBytes = 0;
      const meter = cluster.meterTraffic();
      await Promise.all([
        this.makeCalls(dice.fork()),
        this.useDatabase(dice.fork()),
        plan.deploy && fleet.deploy(plan.deploy),
        this.latecomer?.run(),
        this.shortage?.run(),
        this.busyListener?.run(() => [...fleet.places.emitter, ...fleet.places.listener.slice(1)]),
      ]);
      let traffic: Figures = {};
      await drain(cluster, this.messages, () => (traffic = { ...meter(), zoneBytes: links.zoneBytes }));
      const run = { figures: this.figures(traffic), warnings: [...cluster.warnings] };
      const lostSilently = await this.countSilentLosses();
      this.isOver = true;
      await fleet.dispose();
      return { ...run, figures: { ...run.figures, lostSilently } };
    });
  }

  /** Without a worker, the emitters keep their jobs for minutes, and report them only then. */
  private async countSilentLosses(): Promise<number | undefined> {
    const { cluster, messages } = this;
    const hasWorker = cluster.running().some(({ service }) => service.name === 'billing');
    if (!hasWorker && messages.figures().lostSilently !== 0) await cluster.sleep(WORKER_WAIT_MS);
    return messages.figures().lostSilently;
  }

  private connect(dice: Dice): void {
    const { cluster, links, plan } = this;
    const delayOf = delaysOf(links, plan.network);
    links.route = (from, to, now) => {
      const isCut = isCutOff(plan, from) !== isCutOff(plan, to) && isWithin(plan.partition, now - this.startedAt);
      return isCut || this.latecomer?.blocksPath(from, to) ? Infinity : delayOf(from, to, now);
    };
    cluster.network.resolve = async name => {
      if (isIP(name)) return [name];
      if (this.latecomer?.blocksName(name)) throw new Error('DNS is down.');
      const addresses = [...this.fleet.listed];
      return plan.cluster.isDnsSampled ? dice.sample(addresses, DNS_SAMPLE) : addresses;
    };
  }

  private libraryOf(role: Role, host: number): Library {
    const instances = this.plan.mix?.instances;
    const isMixedIn = instances === role || (instances === 'every-other' && host % 2 === 0);
    return isMixedIn && this.cluster.now < this.startedAt ? this.mixedLibrary : this.cluster.library;
  }

  private serviceOf(role: Role, host: number): ApplicationService {
    const { plan, messages } = this;
    const library = this.libraryOf(role, host);
    const busyLoop = host === BUSY_HOST ? this.busyListener?.loop : undefined;
    const options = { strategy: plan.cluster.strategy, ...(busyLoop && { network: busyLoop.network }) };
    if (role === 'bystander')
      return { name: 'mail', library, options, handlers: [{ pattern: 'mail.send', handle() {} }] };
    const listens = role === 'listener' || plan.cluster.isOneService;
    const cacheOptions = this.database?.cacheOptions(library);
    return {
      name: listens ? 'billing' : 'orders',
      library,
      options,
      handlers: listens ? messages.receivers.handlers() : [],
      attempts: plan.failures?.attempts,
      concurrency: plan.handlers.concurrency,
      cacheOptions,
      distributes: cacheOptions?.distribute === true,
      onDeadLetter: plan.deploy?.deadLettersAt.includes(role) ? data => messages.recordFailure(data) : undefined,
      onShutdown: role === 'emitter' && plan.deploy?.lateWorkMs ? emitter => this.workLate(emitter) : undefined,
    };
  }

  private async makeCalls(dice: Dice): Promise<void> {
    const { count, batch, durationMs } = this.plan.calls;
    const batches = Array.from({ length: Math.ceil(count / batch) }, (): Call[] => []);
    for (let i = 0; i < count; i++) dice.pick(batches).push(this.messages.draw(dice));
    const sending = batches.map(async calls => {
      const place = dice.below(this.plan.cluster.emitters);
      await this.cluster.sleep(durationMs * dice.unit());
      await this.sendBatch(this.fleet.places.emitter[place], calls);
    });
    await Promise.all(sending);
  }

  private async sendBatch(emitter: Application | undefined, calls: readonly Call[]): Promise<void> {
    const { style } = this.plan.calls;
    if (style === 'script') return this.runScript(calls);
    if (emitter === undefined) return;
    // A loop that a stop cuts short would give a faster build more calls to lose.
    const awaitsEach = style === 'loop' && !this.plan.deploy?.order.includes('emitter');
    for (const call of calls) {
      const sent = this.messages.send(emitter, call);
      if (awaitsEach) await sent;
    }
  }

  private async runScript(calls: readonly Call[]): Promise<void> {
    const script = await this.fleet.start('emitter', ({ library, options, cacheOptions, distributes }) => ({
      name: 'script',
      library,
      options,
      cacheOptions,
      distributes,
    }));
    await Promise.all(calls.map(call => this.messages.send(script, call)));
    await this.fleet.close(script);
  }

  private async workLate(emitter: Application): Promise<void> {
    if (this.isOver) return;
    for (const call of this.lateCalls) {
      await this.cluster.sleep(this.plan.deploy!.lateWorkMs / LATE_CALLS);
      void this.messages.send(emitter, call);
    }
  }

  private async useDatabase(dice: Dice): Promise<void> {
    const { emitter, listener } = this.fleet.places;
    await this.database?.use(dice, this.plan.calls.durationMs, () => {
      const latecomers = this.latecomer ? [this.latecomer.application] : [];
      const added = this.plan.shortage?.addsAtMs ? [this.shortage!.added] : [];
      const user = dice.pick([...emitter, ...listener, ...latecomers, ...added]);
      return user?.cache && !user.hasCrashed ? user : undefined;
    });
  }

  private countMissed(application: Application): void {
    const { cluster, notices } = this;
    const { host, node } = application;
    const createdAt = cluster.now;
    node.on('ready', () => notices.recordJoin(host, createdAt, cluster.now));
    node.on('missed', () => {
      const keepsUp = application.stoppedAt === Infinity && !this.messages.receivers.isSlow(application);
      if (!keepsUp || cluster.now < this.startedAt) return;
      this.missed++;
      notices.recordMissed(host, cluster.now);
    });
  }

  private figures(traffic: Figures): Figures {
    const { cluster, database, plan, missed, shortage } = this;
    // The traffic of `distribute` can change every column, so a build without it sets no standard.
    if (database?.unknownOptions.includes('distribute')) return {};
    // The time of the kill depends on the build, and changes all other costs and losses.
    if (shortage?.newService) return { ...this.messages.receivers.figures(), ...shortage.newService.figures };
    const findings = cluster.warnings.filter(text => text.includes(`"${FORGOTTEN_KEY}"`)).length;
    const notices = this.notices.count(cluster.warnings);
    const shortages = shortage ? cluster.warnings.filter(text => text.includes('short of CPU')).length : 0;
    const figures = {
      ...this.messages.figures(),
      ...database?.figures,
      ...traffic,
      ...(plan.cache?.hasMistake && { hiddenMistakes: findings === 0 ? 1 : 0 }),
      ...(shortage && { recoveryMs: Math.max(0, this.messages.lastLateAt - shortage.endsAt) }),
      ...this.busyListener?.figures,
      missed: missed - notices,
      closeMs: this.fleet.longestCloseMs,
      warnings: cluster.warnings.length - findings - notices - shortages,
    };
    if (database?.unknownOptions.length) for (const column of OPTION_COSTS) delete figures[column];
    return figures;
  }
}
