import { INTERNALS } from '../../../lib/runtime/lifecycle/internals.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

export const times = (length, create) => Array.from({ length }, (_, i) => create(i));

/** A node for one part of the cache, on a virtual clock. The test gives it the members that the part uses. */
export function scriptNode(fields = {}) {
  const clock = new VirtualNetwork();
  const [logs, warnings, published] = [[], [], []];
  const listeners = { leave: new Set(), departure: new Set(), partition: new Set(), join: new Set() };
  const on = name => listener => {
    listeners[name].add(listener);
    return () => listeners[name].delete(listener);
  };
  const handlers = {};
  const logger = { log: line => logs.push(line), warn: (code, line) => warnings.push(`${code} ${line}`) };
  const internals = {
    logger,
    diagnostics: { publish: message => published.push(message) },
    joinState: { isAlone: false, onChange: on('join'), expectJoin() {} },
    onLeave: on('leave'),
    onSilentDeparture: on('departure'),
    onPartition: on('partition'),
    serveReserved(name, handler) {
      handlers[name] = handler;
      return () => delete handlers[name];
    },
    trackGaps: () => ({ settleAll() {} }),
    awaitFirstJoin() {},
    hasEnded: () => false,
    explainFailedJoin() {},
  };
  const node = { [INTERNALS]: internals, id: 'self', clock, logger, start() {}, members: () => [], ...fields };
  const raise = (name, ...args) => listeners[name].forEach(listener => listener(...args));
  return { node, clock, internals, handlers, logger, logs, warnings, published, raise };
}

/** Records how a promise ends. */
export function follow(promise) {
  const state = { isDone: false };
  promise.then(
    value => Object.assign(state, { isDone: true, value }),
    error => Object.assign(state, { isDone: true, error }),
  );
  return state;
}
