import type { SwitchedHosts } from '../../../netns/bed/switched-hosts.js';
import type { Members } from '../../members/members.js';
import type { Role } from '../../members/setup.js';

export const EVENTS_PER_SECOND = 400;
export const EVENT_BYTES = 1_000;
export const WARM_UP_SECONDS = 4;

/** Of load that is measured before the fault, and by default with it. */
export const BASELINE_SECONDS = 4;
export const FAULT_SECONDS = 10;

const PATTERN = 'bench.event';
const LISTENER: Role = { service: 'listener', handles: PATTERN };

export const ROLES: readonly Role[] = [
  { service: 'emitter', emits: PATTERN },
  { ...LISTENER, concurrency: 1 },
  LISTENER,
  LISTENER,
];

/** The index in {@link ROLES} of the listener that gets the fault. */
export const VICTIM = 1;

/** A listener's fault. */
export interface EventRow {
  /** For `--only`. */
  readonly name: string;
  readonly title: string;
  inject(members: Members, hosts: SwitchedHosts): void | Promise<void>;
}

/** The slow handler and the slow link keep about a third of the rate, which is too much to be left behind at once. */
export const EVENT_ROWS: readonly EventRow[] = [
  { name: 'stopped', title: 'Stopped by SIGSTOP', inject: members => members.workers[VICTIM]!.signal('SIGSTOP') },
  {
    name: 'spells',
    title: 'Stalls for 550 of every 600 ms',
    inject: members => members.ask(VICTIM, { type: 'stall', stallMs: 550, periodMs: 600 }),
  },
  {
    name: 'handler',
    title: 'Handler takes 7 ms',
    inject: members => members.ask(VICTIM, { type: 'slowDown', handlerMs: 7 }),
  },
  { name: 'link', title: 'Link of 1 Mbit/s', inject: (_, hosts) => hosts.limit(VICTIM, 1) },
];
