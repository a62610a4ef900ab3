/** One process with hundreds of instances on real sockets. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { InvalidationBus } from '../../../../lib/cache/bus/invalidation-bus.js';
import { nowUs } from '../clock.js';
import { serveQuestions } from '../processes.js';
import { type Instance, startInstance } from './instance.js';

export type HostQuestion =
  | { readonly type: 'start'; readonly bind: string; readonly peers: string[] }
  | { readonly type: 'invalidate' | 'confirm' | 'ping' | 'report' };

/** What has happened since the last report. */
export interface HostReport {
  readonly delaysMs: number[];
  /** The addresses of the members that were reported down. */
  readonly downs: Set<string>;
  readonly warnings: Record<string, number>;
  readonly missed: number;
  readonly stallMs: number;
  readonly fewestMembers: number;
}

const instances: Instance[] = [];
const warnings: Record<string, number> = {};
const stalls = monitorEventLoopDelay({ resolution: 20 });
let seen = { delaysMs: [] as number[], downs: new Set<string>(), missed: 0 };
let turn = 0;

function start(bind: string, peers: string[]): void {
  const instance = startInstance({ bind, peers }, warnings);
  const { node } = instance;
  node.on('missed', () => seen.missed++);
  node.on('down', ({ address }) => seen.downs.add(address));
  const bus = InvalidationBus.of(node);
  const deliver = bus['deliver'].bind(bus);
  bus['deliver'] = (topic, invalidation, from, ...rest) => {
    const sentAtUs = /at:([\d.]+)/.exec(invalidation.id)?.[1];
    if (sentAtUs !== undefined && from !== node.id) seen.delaysMs.push((nowUs() - Number(sentAtUs)) / 1_000);
    return deliver(topic, invalidation, from, ...rest);
  };
  instances.push(instance);
}

function report(): HostReport {
  const fewestMembers = Math.min(...instances.map(({ node }) => node.metrics().members));
  const result = { ...seen, warnings, stallMs: stalls.max / 1e6, fewestMembers };
  seen = { delaysMs: [], downs: new Set(), missed: 0 };
  stalls.reset();
  return result;
}

/** Resolves to the wait in ms, or to undefined if the call fails. */
function confirm(): Promise<number | undefined> {
  const startedAt = performance.now();
  const call = instances.at(-1)!.cache.invalidate('user:1', { confirm: true });
  return call.then(
    () => performance.now() - startedAt,
    () => undefined,
  );
}

stalls.enable();
serveQuestions<HostQuestion>(null, question => {
  if (question.type === 'report') return report();
  if (question.type === 'confirm') return confirm();
  if (question.type === 'start') start(question.bind, question.peers);
  if (question.type === 'invalidate') void instances[++turn % instances.length]!.cache.invalidate(`at:${nowUs()}`);
  return undefined;
});
