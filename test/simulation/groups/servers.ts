import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Starts a standalone server and client, without waiting for the join. Each handler is `[pattern, queue, function, extras?]`. */
export async function startServer(
  cluster: NodeCluster,
  handlers = [],
  { server: serverOptions = {}, ...options } = {},
  classes = { GwyhServer, GwyhClientProxy },
) {
  const { node, logger } = cluster.createInstance(options);
  const server = new classes.GwyhServer(node, { wildcards: true, logger, ...serverOptions });
  for (const [pattern, queue, handle, extras] of handlers)
    server.addHandler(pattern, handle, true, { queue, ...extras });
  await new Promise((resolve, reject) => server.listen(error => (error ? reject(error) : resolve(undefined))));
  const client = new classes.GwyhClientProxy(node, { logger });
  return {
    node,
    server,
    client,
    emit: (pattern, data?) => lastValueFrom(client.emit(pattern, data)),
    stop: () => server.close().then(() => node.close()),
  };
}

export const numbers = (length: number, first = 0) => Array.from({ length }, (_, i) => first + i);
export const sorted = (...lists: number[][]) => lists.flat().toSorted((a, b) => a - b);
