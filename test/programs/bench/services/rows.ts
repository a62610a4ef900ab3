import type { Role } from '../members/setup.js';

export const SERVICES = 6;
export const REPLICAS = 2;
export const EVENT_BYTES = 500;

/** Of each process, unless a row says otherwise. */
export const EVENTS_PER_SECOND = 10;

export interface Row {
  /** For `--only`. */
  readonly name: string;
  readonly title: string;
  readonly roles: readonly Role[];
  /** Of each process. */
  readonly perSecond: number;
}

/** Each service emits for the next one. */
const RING = Array.from({ length: SERVICES * REPLICAS }, (_, i): Role => {
  const index = i % SERVICES;
  return { service: `service-${index}`, handles: `event.${index}`, emits: `event.${(index + 1) % SERVICES}` };
});

export const ROWS: readonly Row[] = [
  { name: 'plain', title: 'Plain handlers', roles: RING, perSecond: EVENTS_PER_SECOND },
  {
    name: 'groups',
    title: 'Queue groups',
    roles: RING.map(role => ({ ...role, queue: role.service })),
    perSecond: EVENTS_PER_SECOND,
  },
  { name: 'busy', title: 'Five times the rate', roles: RING, perSecond: 5 * EVENTS_PER_SECOND },
  {
    name: 'everyone',
    title: 'Six replicas that all listen',
    roles: Array.from({ length: 6 }, () => ({ service: 'service', handles: 'event', emits: 'event' })),
    perSecond: EVENTS_PER_SECOND,
  },
  { name: 'idle', title: 'Idle', roles: RING, perSecond: 0 },
];
