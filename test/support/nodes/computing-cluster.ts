import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhNode, GwyhServer } from '../../../lib/index.js';
import { DedicatedCpu } from '../../programs/simulator/nodes/cpu.js';
import { EventLoop } from '../../programs/simulator/nodes/event-loop.js';
import { NodeCluster } from './node-cluster.js';

const TURN_MS = 0.03;

/**
 * Instances with a server and a client, whose handlers can block their event loop in virtual time.
 *
 * @param options.hasRealTurns lets a node wait for promise callbacks within a turn, and lets its turns take time.
 */
export function createComputingCluster({ hasRealTurns = false } = {}) {
  const cluster = Object.assign(new NodeCluster(1, { conditions: { latencyMs: 0.2 } }), { stepMs: 5 });

  /** `setUp` adds handlers. The instance has not joined yet. */
  async function start(service, setUp = _instance => {}, { server: serverOptions = {}, ...own } = {}) {
    const { instance, options } = cluster.prepare({ service, ...own });
    const loop = new EventLoop(cluster.network, new DedicatedCpu(cluster.network), 0);
    if (hasRealTurns) useRealTurns(loop);
    const node = new GwyhNode({ ...options, network: loop.network });
    const shared = { logger: instance.logger, requests: true };
    const server = new GwyhServer(node, { ...shared, ...serverOptions });
    const client = new GwyhClientProxy(node, shared);
    /** The data of each handler that has started. */
    const started = [];
    const computeFor = ms => data => {
      started.push(data);
      loop.compute(ms);
      return data;
    };
    const result = Object.assign(cluster.attach(instance, node), {
      loop,
      server,
      client,
      started,
      computeFor,
      onEvent: (pattern, ms, extras = {}) => server.addHandler(pattern, computeFor(ms), true, extras),
      onRequest: (pattern, ms, extras = {}) => server.addHandler(pattern, computeFor(ms), false, extras),
      emit: (pattern, data) => lastValueFrom(client.emit(pattern, data), { defaultValue: undefined }),
      /** Resolves to the reply, or to the error's name. */
      send: (pattern, data, sendOptions = {}) =>
        lastValueFrom(client.send(pattern, data, sendOptions)).catch(error => error.name),
    });
    await setUp(result);
    await new Promise(resolve => server.listen(resolve));
    return result;
  }

  return { cluster, start };
}

function useRealTurns(loop) {
  const { endOfTurn } = loop.network;
  loop.network.afterReactions = loop.afterCallback;
  loop.network.endOfTurn = callback =>
    endOfTurn(() => {
      loop.compute(TURN_MS);
      callback();
    });
}

export const upTo = count => Array.from({ length: count }, (_, i) => i);
