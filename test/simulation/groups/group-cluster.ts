import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Standalone servers and clients on a virtual network whose clock stands still between calls. */
export class GroupCluster extends NodeCluster {
  /** Starts an instance, without waiting for its join. Each handler is `[pattern, queue, function]`. */
  async start(handlers = [], { server: serverOptions = {}, ...options } = {}) {
    const node = this.create(options);
    const complain = complaint => void this.complaints.push(complaint);
    const logger = { log() {}, warn: complain, error: complain };
    const server = new GwyhServer(node, { wildcards: true, logger, ...serverOptions });
    for (const [pattern, queue, handle] of handlers) server.addHandler(pattern, handle, true, { queue });
    await new Promise((resolve, reject) => server.listen(error => (error ? reject(error) : resolve(undefined))));
    const client = new GwyhClientProxy(node, { logger });
    return {
      node,
      server,
      client,
      emit: (pattern, data?) => lastValueFrom(client.emit(pattern, data)),
      stop: () => server.close().then(() => node.close()),
    };
  }

  sleep(ms: number) {
    return new Promise<void>(resolve => void this.network.schedule(this.network.now() + ms, resolve));
  }
}

export const numbers = (length: number, first = 0) => Array.from({ length }, (_, i) => first + i);
export const sorted = (...lists: number[][]) => lists.flat().toSorted((a, b) => a - b);
