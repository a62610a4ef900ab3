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
  /** Of an event's JSON. Default: `EVENT_BYTES`. */
  readonly bytes?: number;
}

/** Each service emits for the next one. */
function ringOf(services: number): Role[] {
  return Array.from({ length: services * REPLICAS }, (_, i): Role => {
    const index = i % services;
    return { service: `service-${index}`, handles: `event.${index}`, emits: `event.${(index + 1) % services}` };
  });
}

const RING = ringOf(SERVICES);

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
  {
    name: '5kB',
    title: 'Three services, twice the rate, objects of 5 kB',
    roles: ringOf(3),
    perSecond: 2 * EVENTS_PER_SECOND,
    bytes: 5_000,
  },
  {
    name: '50kB',
    title: 'Two services, objects of 50 kB',
    roles: ringOf(2),
    perSecond: EVENTS_PER_SECOND,
    bytes: 50_000,
  },
  { name: 'idle', title: 'Idle', roles: RING, perSecond: 0 },
];
