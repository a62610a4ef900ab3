import type { Host } from '../hosts.js';
import { pause, until, Worker } from '../processes.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { MemberCommand, MemberReport } from './member.js';
import { type Arrival, deliveriesOf, type PlannedEvent } from './schedule.js';
import type { MemberSetup, Role, TransportName } from './setup.js';

export interface MembersOptions {
  readonly transport: TransportName;
  readonly roles: readonly Role[];
  /** The host of each member. The index after the last member is the broker's. */
  readonly hostAt: (index: number) => Host;
  readonly logsWarnings: boolean;
}

export interface Outcome {
  readonly arrivals: ReadonlyMap<number, readonly Arrival[]>;
  readonly warnings: number;
  readonly longestEmitMs: number;
}

/** An event is lost if it is still missing when none has arrived for this long. */
export const SILENCE_SECONDS = 5;

const MEMBER = new URL('./member.js', import.meta.url);
const FIRST_PORT = 7_000;

/** Longest forming of a cluster on a busy machine, ms. */
const FORMING_MS = 60_000;

/** Nest processes that exchange events over one transport, and the broker if it has one. */
export class Members {
  readonly workers: Worker[] = [];
  broker?: Broker;

  constructor(private readonly options: MembersOptions) {}

  get pids(): number[] {
    return [...this.workers, ...(this.broker === undefined ? [] : [this.broker])].map(({ pid }) => pid);
  }

  /** Resolves when all members are connected. */
  async start(): Promise<void> {
    const { transport, roles, hostAt, logsWarnings } = this.options;
    const bindOf = (index: number) => `${hostAt(index).address}:${FIRST_PORT + index}`;
    let addresses = roles.map((_, i) => bindOf(i));
    if (transport === 'nats') {
      const { address, prefix } = hostAt(roles.length);
      this.broker = await startBroker('nats', address, prefix);
      addresses = [`nats://${address}:${this.broker.port}`];
    }
    await Promise.all(
      roles.map(async (role, i) => {
        const setup: MemberSetup = { ...role, transport, bind: bindOf(i), addresses, logsWarnings };
        [this.workers[i]] = await Worker.start(MEMBER, [JSON.stringify(setup)], { prefix: hostAt(i).prefix });
      }),
    );
    for (const i of roles.keys()) {
      const reachesAll = () => this.ask<boolean>(i, { type: 'reaches', others: roles.length - 1 });
      await until(reachesAll, FORMING_MS, `${roles.length} members on ${transport}`);
    }
  }

  /** Hands each member its events, which are due from `startUs` on. */
  async startLoad(startUs: number, schedule: readonly PlannedEvent[], bytes: number): Promise<void> {
    const eventsOf = (member: number) => schedule.filter(({ emitter }) => emitter === member);
    await Promise.all(this.workers.map((_, i) => this.ask(i, { type: 'emit', startUs, events: eventsOf(i), bytes })));
  }

  /** Waits until these members have handled the events that are due at them, or have stopped receiving any. */
  async finishLoad(events: readonly PlannedEvent[], members = [...this.workers.keys()]): Promise<Outcome> {
    const arrivals = new Map(members.map(member => [member, [] as readonly Arrival[]]));
    for (let lastArrivalAt = performance.now(); ; await pause(200)) {
      const reports = await Promise.all(members.map(member => this.ask<MemberReport>(member, { type: 'report' })));
      for (const [i, member] of members.entries())
        arrivals.set(member, arrivals.get(member)!.concat(reports[i]!.arrivals));
      if (reports.some(report => report.arrivals.length > 0)) lastArrivalAt = performance.now();
      const isSilent = performance.now() - lastArrivalAt > SILENCE_SECONDS * 1_000;
      if (isSilent || deliveriesOf(events, this.options.roles, arrivals).lost === 0) {
        return {
          arrivals,
          warnings: reports.reduce((sum, { warnings }) => sum + warnings, 0),
          longestEmitMs: Math.max(...reports.map(({ longestEmitMs }) => longestEmitMs)),
        };
      }
    }
  }

  ask<Answer = void>(member: number, command: MemberCommand): Promise<Answer> {
    return this.workers[member]!.ask(command);
  }

  async close(): Promise<void> {
    await Promise.all(this.workers.map(worker => worker.end()));
    await this.broker?.end();
  }
}
