import 'reflect-metadata';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

export const listen = server =>
  new Promise((resolve, reject) => server.listen(error => (error ? reject(error) : resolve(undefined))));

/** A server of the service `shop`, and a client on another node. `setUp` adds the handlers. */
export async function startPair(setUp, { client: clientOptions = {}, ...options } = {}) {
  const cluster = new NodeCluster();
  const { node, logger, warnings } = cluster.createInstance({ service: 'shop' });
  const server = new GwyhServer(node, { logger, requests: true, ...options });
  setUp(server, cluster);
  await listen(server);
  const sender = cluster.createInstance();
  const client = new GwyhClientProxy(sender.node, { logger: sender.logger, requests: true, ...clientOptions });
  await client.connect();
  await cluster.converge();
  return { cluster, node, server, client, warnings };
}

export const throwing = error => () => {
  throw error;
};
