import { expect, it } from 'vitest';
import { holdsUnsentAtExit } from '../../../../lib/runtime/lifecycle/unsent-events.js';

/** A linked node with one member. Whatever the state does not name is idle. */
function holdsUnsent(state) {
  const { queued = 0, batched = 0, jobs = [], waiting = 0, logged = 0, pending = 0, gossiped = 0 } = state;
  const { inStream = 0, hasSession = true, isRelayed = false, datagram, queuedBytes = 0 } = state;
  const sender = {
    longestQueue: { waiting: 0 },
    log: { unconfirmed: logged },
    sendPending: () => (sender.longestQueue.waiting += batched),
  };
  const engine = {
    hasHadLink: true,
    hasLink: true,
    waitingBytes: 0,
    unconfirmedMessages: gossiped,
    members: [{ id: 'member' }],
    peer: () => (hasSession ? {} : undefined),
    unicast: { queuedFor: () => inStream, isBypassed: () => isRelayed },
    nextTransmit: () => datagram,
    ...state.engine,
  };
  const delivery = { sender, pending, groupSender: { events: { list: () => jobs } }, services: { waiting } };
  return holdsUnsentAtExit({ countBroadcasts: () => queued }, delivery, engine, { queuedBytes });
}

it.each([
  { queued: 1 },
  { batched: 1 },
  { jobs: [{}] },
  { waiting: 1 },
  { gossiped: 1, engine: { hasHadLink: false } },
  { logged: 1, engine: { hasLink: false } },
  { pending: 1, inStream: 1, hasSession: false },
  { logged: 1, pending: 1, gossiped: 2, datagram: {} },
  { gossiped: 1, engine: { waitingBytes: 1 } },
  { gossiped: 1, queuedBytes: 1 },
])('an exiting node with %j loses events', state => expect(holdsUnsent(state)).toBe(true));

it.each([
  { datagram: {}, queuedBytes: 1, engine: { hasLink: false } },
  { logged: 1, pending: 1, gossiped: 1 },
  { pending: 1, hasSession: false },
  { pending: 1, inStream: 1 },
  { pending: 1, inStream: 1, hasSession: false, isRelayed: true },
  { gossiped: 1, inStream: 1, hasSession: false },
])('an exiting node with %j loses none', state => expect(holdsUnsent(state)).toBe(false));
