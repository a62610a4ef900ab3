/** Members for fleet.mjs. Rates are per replica and second. */
import { createHash } from 'node:crypto';

export const HTML = '<img src=x onerror=alert(1)>';

const ZONES = ['eu-west-1a', 'eu-west-1b', 'eu-west-1c'];

const hash = text => BigInt(`0x${createHash('sha1').update(text).digest('hex')}`).toString(36);

function replicas(service, count, traffic, zones = ['eu-west-1a']) {
  return Array.from({ length: count }, (_, i) => {
    const host = `${service.replace(/\W+/g, '')}-${hash(service).slice(1, 10)}-${hash(service + i).slice(1, 6)}`;
    return { service, host, zone: zones[i % zones.length], ...traffic };
  });
}

/** A gateway and three services of three replicas. The second replica of `orders` is slow. The last two services have a cache. */
export function smallShop(third, error) {
  const members = [
    ...replicas('gateway', 1, { sends: { 'users.find': 60, 'orders.create': 30 } }),
    ...replicas('users', 3, { serves: { 'users.find': { ms: 2 } } }),
    ...replicas('orders', 3, {
      serves: { 'orders.create': { ms: 8 } },
      sends: { 'users.find': 5 },
      emits: { 'order.created': 10 },
      cache: { reads: 100, invalidations: 4 },
    }),
    ...replicas(third, 3, {
      handles: { 'order.created': { ms: 15, failEvery: 10, error, queue: 'billing' } },
      cache: { reads: 50 },
    }),
  ];
  members[5].serves = { 'orders.create': { ms: 200 } };
  return members;
}

const spread = (service, count, traffic) => replicas(service, count, traffic, ZONES);

/** 60 members of eight services in three zones. */
export function largeShop() {
  return [
    ...spread('gateway', 6, { sends: { 'users.find': 3, 'orders.create': 1, 'catalog.list': 4, 'search.query': 1 } }),
    ...spread('users', 9, { serves: { 'users.find': { ms: 2 } } }),
    ...spread('orders', 9, {
      serves: { 'orders.create': { ms: 8 } },
      sends: { 'stock.reserve': 1 },
      emits: { 'order.created': 0.2 },
    }),
    ...spread('catalog', 12, {
      serves: { 'catalog.list': { ms: 3 } },
      handles: { 'cache.invalidate': { ms: 0 } },
      emits: { 'cache.invalidate': 0.1 },
    }),
    ...spread('search', 6, { serves: { 'search.query': { ms: 30 } } }),
    ...spread('stock', 6, { serves: { 'stock.reserve': { ms: 5 } } }),
    ...spread('billing', 6, { handles: { 'order.created': { ms: 15, queue: 'billing' } } }),
    ...spread('mailer', 6, { handles: { 'order.created': { ms: 40, queue: 'mailer' } } }),
  ];
}
