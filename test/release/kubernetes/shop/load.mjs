import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { allPods } from '../cluster/kubelet.mjs';
import { callGateway } from '../cluster/proxy.mjs';
import { tables } from './database.mjs';
import { findHarm } from './harm.mjs';

const PRODUCTS = 10;
const someProduct = () => randomInt(PRODUCTS);
const STREAMS = [
  { route: 'read', perSecond: 10, nextId: someProduct },
  { route: 'ask', perSecond: 5, nextId: someProduct },
  { route: 'order', perSecond: 5, nextId: randomUUID },
  { route: 'raise', perSecond: 1, nextId: someProduct },
];
/** How long the last jobs get to finish. */
const DRAIN_MS = 5_000;

/** Runs an operation while users call the gateway. Returns what happened, and adds the counts to the test's report. */
export async function underLoad(t, operation) {
  for (const name of Object.keys(tables)) tables[name] = [];
  const earlierExits = exitedPods();
  const calls = await callDuring(operation);
  await delay(DRAIN_MS);
  const exits = exitedPods().filter(pod => !earlierExits.includes(pod));
  const harm = findHarm(calls, tables, exits);

  const orders = calls.filter(({ route }) => route === 'order');
  const counts = Object.entries(harm).map(([name, cases]) => `${cases.length} ${name}`);
  t.diagnostic(`${calls.length} requests, ${orders.length} jobs: ${counts.join(', ')}`);
  return { harm, exits, missed: tables.missed };
}

function exitedPods() {
  return allPods().filter(({ container }) => container && !container.isRunning);
}

async function callDuring(operation) {
  const calls = [];
  const timers = STREAMS.map(({ route, perSecond, nextId }) =>
    setInterval(() => calls.push(call(route, nextId())), 1000 / perSecond),
  );
  try {
    await operation();
  } finally {
    for (const timer of timers) clearInterval(timer);
  }
  return Promise.all(calls);
}

async function call(route, id) {
  const startedAt = Date.now();
  const { ok, body } = await callGateway(`${route}/${id}`);
  return { route, id, ok, body, startedAt, endedAt: Date.now() };
}
