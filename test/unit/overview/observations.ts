import { ratesBetween } from '../../../lib/overview/index.js';

const IDLE = { pattern: 'paid', count: 0, errors: 0, open: 0, backlog: 0 };

export const handles = (own = {}) => ({ ...IDLE, kind: 'event', direction: 'handled', ...own });
export const emits = (own = {}) => ({ ...IDLE, kind: 'event', direction: 'sent', broadcasts: own.count ?? 0, ...own });
export const serves = (own = {}) => handles({ kind: 'request', ...own });
export const sends = (to, own = {}) => ({ ...IDLE, kind: 'request', direction: 'sent', to, ...own });
export const delivery = (own = {}) => ({
  pattern: 'paid',
  addressed: 0,
  waiting: 0,
  oldestMs: 0,
  retrying: 0,
  givenUp: {},
  ...own,
});

export const statusOf = (uptimeMs, patterns, deliveries = [], avoided = []) => ({
  uptimeMs,
  statistics: { patterns, deliveries, avoided },
});

/** A member such as `shop-1`, of the service `shop`, that has counted these patterns in ten seconds. */
export function replica(id, patterns = [], { deliveries = [], avoided = [], before = [], ...own } = {}) {
  const member = { id, address: id, zone: 'a', tags: {}, state: 'up', service: id.split('-')[0], ...own };
  const status = statusOf(10_000, patterns, deliveries, avoided);
  return { member, status, rates: ratesBetween(statusOf(0, before), status), advertised: [] };
}
