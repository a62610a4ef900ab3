// Runs the command line in this process, on a virtual network. A real process would cost seconds for each command.
import nodeModule from 'node:module';
import timers from 'node:timers/promises';
import { Exit } from '../../../lib/cli/exit.js';
import { udpNetwork } from '../../../lib/runtime/internal.js';
import { KEYS, type NodeCluster } from './node-cluster.js';

const ROOT = new URL('../../../', import.meta.url);

/** `npm test` replaces static imports of the source with the compiled library. The program must use the same copy. */
const compiled = await import(`${ROOT}dist/unbundled/lib/cli/exit.js`).catch(() => undefined);
const MAIN = compiled?.Exit === Exit ? 'dist/unbundled/lib/cli/main.js' : 'lib/cli/main.ts';

/** The command line listens for signals once per process. These listeners are kept away from the test worker. */
const signalListeners = new Map();
let runs = 0;

/** Virtual ms. Generous, because the clock races on while the dashboard waits for its real HTTP server. */
const MAX_RUN_MS = 3_600_000;

/**
 * Runs a command against the first instance of the cluster. Resolves to its exit code and its lines.
 *
 * @param command its words, or a text with spaces between them.
 * @param options.meanwhile is called with the first line that the command prints.
 */
export async function runCommand(
  cluster: NodeCluster,
  command: string | string[],
  { env = {}, meanwhile = (_line: string): unknown => undefined } = {},
) {
  const { network } = cluster;
  const output = { stdout: [], stderr: [] };
  const words = typeof command === 'string' ? command.split(' ') : command;
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('GWYH_'));
  const variables = { GWYH_KEYS: KEYS[0], GWYH_PEERS: cluster.instances[0]?.host, ...env };
  let onBind;
  const bound = new Promise(resolve => (onBind = resolve));
  const undoAll = [
    replace(process, {
      argv: [process.execPath, 'nestjs-gwyh', ...words],
      env: { ...Object.fromEntries(inherited), ...variables },
      on: keepSignals(process.on),
    }),
    ...Object.entries(output).map(([name, lines]) => capture(process[name], lines)),
    useVirtualSystem(cluster, onBind),
  ];
  try {
    let hasEnded = false;
    const running = import(`${ROOT}${MAIN}?run=${runs++}`).finally(() => (hasEnded = true));
    // Time stands still while the command's modules load, so that their speed changes nothing.
    await Promise.race([running, bound]);
    await network.runUntil(() => hasEnded || output.stdout.length + output.stderr.length > 0, MAX_RUN_MS);
    await meanwhile(output.stderr[0] ?? output.stdout[0]);
    await network.until(running, MAX_RUN_MS);
    return { code: process.exitCode ?? 0, ...output };
  } finally {
    process.exitCode = undefined;
    for (const undo of undoAll) undo();
    nodeModule.syncBuiltinESMExports();
  }
}

/** Ends the running command, and also every later one of this worker as soon as it starts. */
export function pressCtrlC() {
  signalListeners.get('SIGINT')();
}

function useVirtualSystem(cluster: NodeCluster, onBind: () => void) {
  const { network } = cluster;
  const { createRequire } = nodeModule;
  const methods = ['resolve', 'now', 'wallClock', 'schedule', 'endOfTurn', 'random'];
  const undoAll = [
    replace(udpNetwork, {
      ...Object.fromEntries(Object.keys(udpNetwork).map(name => [name, undefined])),
      ...Object.fromEntries(methods.map(name => [name, network[name].bind(network)])),
      bind: (local, receive) => network.bind(local, receive).finally(onBind),
    }),
    replace(timers, { setTimeout: ms => cluster.sleep(ms) }),
    replace(performance, { now: () => network.now() }),
    replace(Date, { now: () => network.wallClock() }),
    // The program looks for package.json from its place in the package.
    replace(nodeModule, {
      createRequire: url => createRequire(String(url).includes(MAIN) ? new URL('dist/lib/cli/main.js', ROOT) : url),
    }),
  ];
  nodeModule.syncBuiltinESMExports();
  return () => undoAll.forEach(undo => undo());
}

function capture(stream, lines: string[]) {
  const write = text => lines.push(...text.replace(/\n$/, '').split('\n')) > 0;
  return replace(stream, { write, on: () => stream });
}

function keepSignals(on) {
  return (event, listener) =>
    String(event).startsWith('SIG')
      ? signalListeners.set(event, listener) && process
      : on.call(process, event, listener);
}

/** Returns a function that restores the properties. */
function replace(object, properties) {
  const originals = Object.keys(properties).map(name => [name, Object.hasOwn(object, name), object[name]]);
  Object.assign(object, properties);
  return () => {
    for (const [name, wasOwn, value] of originals) {
      if (wasOwn) object[name] = value;
      else delete object[name];
    }
  };
}
