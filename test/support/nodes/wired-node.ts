import assert from 'node:assert/strict';
import { createSession } from '../../../lib/engine/crypto/handshake/session-keys.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { RunningNode } from '../../../lib/runtime/lifecycle/running-node.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { keyringOf } from '../engine/keyring.js';

const KEYRING = keyringOf([7]);
const ADDRESS = { address: '127.0.0.1', port: 6969, family: 'IPv4' };

/**
 * A node with all its real parts, which runs at once on this socket, and dials nobody.
 * @param settings replace the parsed options, and so can be smaller than those may be.
 */
export function wireNode({ network, ...options }, { socket = {}, settings = {} } = {}) {
  const defaults = {
    bind: assert.fail,
    resolve: assert.fail,
    wallClock: () => network.now(),
    random: new SeededRandom(1).fill,
  };
  const logger = { log() {}, warn() {}, error() {} };
  const node = new GwyhNode({ logger, peers: [], network: { ...defaults, ...network }, ...options });
  const { parts, statusService } = node;
  Object.assign(parts.settings, settings);
  node.socket = Object.assign(socket, { address: ADDRESS });
  const running = new RunningNode(parts, statusService, KEYRING, node.socket);
  node.runOn(running);
  return { node, parts, running, engine: running.engine, pump: running.pump, messaging: running.messaging };
}

/** Gives an engine a session with a member, as a handshake does. Returns the peer. */
export function connect(engine, { id, endpoint, zone }, now: number) {
  const { sessions, peers } = engine.coordinator;
  const session = createSession({
    role: 'initiator',
    secret: new Uint8Array(64),
    responderRandom: new Uint8Array(32),
    initiatorIndex: sessions.reserveIndex(),
    responderIndex: 1,
    remoteId: id,
    key: KEYRING.primary,
    createdAt: now,
    answeredAfterMs: 0,
    jitter: 0.5,
  });
  sessions.add(session, now);
  return peers.attach(session, endpoint, zone, now);
}

/** Has a real method report its calls first. Unlike a spy, it keeps no arguments alive. */
export function watch(part, method: string, onCall) {
  const original = part[method].bind(part);
  part[method] = (...args) => {
    onCall(...args);
    return original(...args);
  };
}

/** Replaces members of a real part. Fails if the part no longer has one of them. */
export function override(part, members: object) {
  for (const name of Object.keys(members)) assert.ok(name in part, `${part.constructor.name} has no "${name}".`);
  return Object.defineProperties(part, Object.getOwnPropertyDescriptors(members));
}
