import { constants } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { GWYH_VISITOR, GwyhNode, type GwyhNodeOptionsInput, GwyhNotReadyError } from '../runtime/index.js';
import { localSeedPort, toolInternalsOf } from '../runtime/internal.js';
import type { GlobalFlags } from './arguments.js';
import { CommandError, Exit } from './exit.js';
import { printError, stdout } from './output.js';
import { findCallerOf } from './vacant-seed.js';

const DEFAULT_PORT = 6969;

/** The member list is taken for complete when it matches that of a link, and has not grown for this long. */
const SETTLE_MS = 300;
const LINK_WAIT_MS = 2_000;

/** How long to wait for an instance to dial the vacant default seed, ms. Covers the time in which they notice a crash. */
const CALLER_WAIT_MS = 2_000;

/** The application may have raised the limit in code, where the command cannot read it. */
const ANY_SIZE: GwyhNodeOptionsInput = { maxMessageBytes: '64MiB', repairCache: { maxBytes: '72MiB' } };

/** For short commands: they are over before they could suspect a member that only they cannot reach. */
export const BRIEF: GwyhNodeOptionsInput = { ...ANY_SIZE, heartbeat: { missed: 100 } };

/** For commands that stay and need events: they forward little. */
export const LASTING: GwyhNodeOptionsInput = { ...ANY_SIZE, subscriptions: 1 };

/** For commands that need no events. The second feed keeps the member list current if the first fails. */
export const OBSERVING: GwyhNodeOptionsInput = { observer: true, subscriptions: 2 };

/** For short commands that only ask. A full member would make a lone instance ready, and take the events it holds. */
export const ASKING: GwyhNodeOptionsInput = { ...BRIEF, ...OBSERVING };

let interrupted: Promise<never> | undefined;

/** Runs a command with a started node, which leaves gracefully on errors, signals and a closed pipe too. */
export async function visit<Result>(
  flags: GlobalFlags,
  options: GwyhNodeOptionsInput,
  command: (node: GwyhNode) => Promise<Result>,
): Promise<Result> {
  // In an instance's shell, this is the instance's address. No option can unset it.
  delete process.env.GWYH_ADVERTISE;
  interrupted ??= interruption();
  const addresses = addressOptions(flags, process.env);
  const node = new GwyhNode({
    ...addresses,
    peers: addresses.peers ?? (await Promise.race([interrupted, findLocalSeeds(flags, process.env)])),
    cluster: flags.cluster,
    zone: GWYH_VISITOR,
    tags: {},
    logger: { log: () => undefined, warn: printError, error: printError },
    ...options,
  });
  try {
    return await Promise.race([interrupted, node.start().then(() => command(node))]);
  } finally {
    // The leave is announced over links. Without one, members that know this node would come to suspect it.
    if (node.members().length > 0) await node.ready({ timeoutMs: LINK_WAIT_MS }).catch(() => undefined);
    await node.close();
  }
}

/** Joins as an observer, runs a command that only asks, and leaves. */
export function ask<Result>(flags: GlobalFlags, command: (node: GwyhNode) => Promise<Result>): Promise<Result> {
  return visit(flags, ASKING, node => join(node, flags).then(() => command(node)));
}

/** Waits until the node is ready and knows the members. */
export async function join(node: GwyhNode, { timeout }: GlobalFlags): Promise<void> {
  try {
    await node.ready({ timeoutMs: timeout });
  } catch (error) {
    if (!(error instanceof GwyhNotReadyError)) throw error;
    const hint = hasKeys(process.env) ? '' : ' Neither GWYH_KEYS nor GWYH_KEYS_FILE is set.';
    const message = `Cannot join the cluster. ${error.message}${hint} Run "nestjs-gwyh doctor".`;
    throw new CommandError(message, Exit.unreachable);
  }
  const deadline = performance.now() + timeout;
  let known = 0;
  while ((node.members().length > known || !toolInternalsOf(node).wasListConfirmed) && performance.now() < deadline) {
    known = node.members().length;
    await delay(SETTLE_MS);
  }
}

/** GWYH_BIND belongs to the instance on this host: share its interface but not its port, and use it as the default seed. */
export function addressOptions(flags: GlobalFlags, environment: NodeJS.ProcessEnv): GwyhNodeOptionsInput {
  const instance = (environment.GWYH_BIND ?? '')
    .replace(/["'\s]|udp[46]?:\/\/|\/udp/gi, '')
    .replace(/^[1-9]\d*$/, ':$&');
  const [, host = `[${instance}]`, port = String(DEFAULT_PORT)] = /^(\[.*\]|[^:]*)(?::(\d+))?\/?$/.exec(instance) ?? [];
  const isSeed = instance !== '' && port !== '0' && !environment.GWYH_PEERS?.trim();
  const seedHost = ['0', '0.0.0.0', '[::]'].includes(host) ? '' : host;
  return {
    bind: flags.bind ?? `${host}:0`,
    advertise: flags.advertise,
    peers: flags.peers ?? (isSeed ? `${seedHost}:${port}` : undefined),
  };
}

/** The default seed and an instance that has outlived it. Undefined if the configured or default seeds will do. */
async function findLocalSeeds({ timeout }: GlobalFlags, environment: NodeJS.ProcessEnv): Promise<string[] | undefined> {
  if (environment.GWYH_PEERS?.trim()) return undefined;
  // The host that an instance binds. Windows would let a socket on loopback take the datagrams of one on all interfaces.
  const host = hasKeys(environment) ? '0.0.0.0' : '127.0.0.1';
  const port = localSeedPort(environment);
  const caller = await findCallerOf(host, port, Math.min(timeout, CALLER_WAIT_MS));
  return caller === undefined ? undefined : [`127.0.0.1:${port}`, caller];
}

function hasKeys({ GWYH_KEYS, GWYH_KEYS_FILE }: NodeJS.ProcessEnv): boolean {
  return Boolean(GWYH_KEYS || GWYH_KEYS_FILE);
}

function interruption(): Promise<never> {
  return new Promise((_, reject) => {
    // Not `once`: npx forwards a Ctrl-C that the terminal has already delivered.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => reject(new CommandError('', 128 + constants.signals[signal])));
    }
    stdout.on('error', (error: NodeJS.ErrnoException) =>
      reject(error.code === 'EPIPE' ? new CommandError('', Exit.ok) : error),
    );
  });
}
