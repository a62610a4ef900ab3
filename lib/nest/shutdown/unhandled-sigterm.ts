import type { GwyhNode } from '../../runtime/index.js';
import { isTestWorker, transportInternalsOf, udpNetwork } from '../../runtime/internal.js';

/** What a shell reports for a process that SIGTERM has ended. */
const SIGTERM_EXIT_CODE = 143;

/** How the owner of a node stops it. Both steps must have deadlines. */
export interface StopSteps {
  readonly node: GwyhNode;
  finishHandlers?(): Promise<void>;
  /** Follows the handlers of all nodes, since a handler may emit through another one. */
  close(): Promise<void>;
}

const owners = new Set<StopSteps>();
/** After a signal, the listener is never added again. */
let state: 'idle' | 'listening' | 'leftToOthers' | 'ending' = 'idle';

/**
 * Takes the steps if SIGTERM is about to end the process because nothing else listens for it, and then raises the signal
 * again. Returns a function that undoes this. Await it, or the process may exit without noticing a signal.
 */
export function stopOnUnhandledSigterm(steps: StopSteps): () => Promise<void> {
  // A test runner ends its workers with SIGTERM, and should not wait for the applications that a test has left open.
  if (steps.node.clock !== udpNetwork || isTestWorker(process.env)) return async () => undefined;
  if (state === 'idle') listen();
  owners.add(steps);
  return async () => {
    owners.delete(steps);
    // A signal that came during synchronous work would be lost with the listener.
    await pendingSignals();
    if (owners.size === 0 && state === 'listening') stopListening();
  };
}

/** Whether the application or another library handles SIGTERM. signal-exit does not: it only raises the signal again. */
export function hasOtherSigtermListener(): boolean {
  return process.listenerCount('SIGTERM') > Number(state === 'listening') + countSignalExitListeners();
}

/** Whether the process will end as soon as its nodes have closed. */
export function isEndingBySigterm(): boolean {
  return state === 'ending';
}

/** Versions 3 and 4 each publish how many of their copies listen. */
function countSignalExitListeners(): number {
  const emitters: ({ count?: number } | undefined)[] = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ];
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0);
}

/** The event loop reads a signal when it polls, which it may not do before the first immediate. */
function pendingSignals(): Promise<void> {
  return new Promise(resolve => setImmediate(() => setImmediate(resolve)));
}

function listen(): void {
  state = 'listening';
  process.prependListener('SIGTERM', onSigterm);
  process.on('newListener', stayFirst);
}

function stopListening(): void {
  state = 'idle';
  process.off('newListener', stayFirst);
  process.off('SIGTERM', onSigterm);
}

/** An earlier listener could remove itself before it is counted, or count ours and leave the exit to it. */
function stayFirst(event: string | symbol): void {
  if (event !== 'SIGTERM') return;
  queueMicrotask(() => {
    if (state !== 'listening' || process.listeners('SIGTERM')[0] === onSigterm) return;
    stopListening();
    listen();
  });
}

/** Removes itself, so that other listeners see what they would without it, and a second signal ends the process. */
function onSigterm(): void {
  stopListening();
  state = hasOtherSigtermListener() ? 'leftToOthers' : 'ending';
  if (state !== 'ending') return;
  // signal-exit gets this signal next, and would end the process unless it finds another listener.
  process.on('SIGTERM', standIn);
  queueMicrotask(() => process.off('SIGTERM', standIn));
  // A script goes on meanwhile, and may finish or fail first.
  process.once('exit', () => {
    process.exitCode = SIGTERM_EXIT_CODE;
  });
  void stopAll().finally(raiseAgain);
}

function standIn(): void {}

async function stopAll(): Promise<void> {
  const first = takeOwners();
  await Promise.allSettled(first.map(steps => steps.finishHandlers?.()));
  // A handler may have been the first to use a client.
  await Promise.allSettled([...first, ...takeOwners()].map(steps => steps.close()));
}

/** Hides each leave, because the signal will cut off the application's own jobs, and one may owe an invalidation. */
function takeOwners(): StopSteps[] {
  const taken = [...owners];
  owners.clear();
  for (const { node } of taken) transportInternalsOf(node).shutdown.hideLeave();
  return taken;
}

async function raiseAgain(): Promise<void> {
  // A callback of signal-exit may keep the process alive. Its emits must then fail, and not wait for the end.
  state = 'leftToOthers';
  process.kill(process.pid, 'SIGTERM');
  // The first process of a container ignores a signal for which it has no listener.
  if (process.pid === 1 && !hasOtherSigtermListener()) process.exit(SIGTERM_EXIT_CODE);
  // Keeps the process alive until signal-exit has passed the signal to its callbacks.
  await pendingSignals();
}
