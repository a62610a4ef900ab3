import { bytes, NodeCluster, text } from '../../../support/nodes/node-cluster.js';

/**
 * A caller and its servers, which have joined. The `job` handler of each server only records its request in `open`,
 * with the server's index.
 */
export async function startNodes(servers = [{}], callerOptions = {}, serveOptions = {}) {
  const cluster = new NodeCluster();
  const { network, instances } = cluster;
  const open = [];
  const serve = (node, index) =>
    node.serve('job', request => void open.push(Object.assign(request, { index })), serveOptions);
  const [caller, ...others] = await cluster.add([callerOptions, ...servers], (node, i) => i > 0 && serve(node, i - 1));

  /** Opens a stream, and lets `ms` pass. Its replies, and then `complete` or the error's name, appear in `heard`. */
  function ask(options = {}, { name = 'job', payload = bytes(), ms = 20, from = caller } = {}) {
    const call = { heard: [], error: undefined, cancel: undefined };
    const observer = {
      next: reply => call.heard.push(text(reply)),
      complete: () => call.heard.push('complete'),
      error: error => call.heard.push((call.error = error).name),
    };
    call.cancel = from.requestStream(name, payload, observer, options);
    network.advance(ms);
    return call;
  }

  return { cluster, network, instances, caller, servers: others, server: others[0], open, ask };
}

/** The request metrics of a node that are not 0, without their prefix. */
export function countsOf(node) {
  const counts = Object.entries(node.metrics()).filter(([name, value]) => name.startsWith('requests') && value !== 0);
  return Object.fromEntries(counts.map(([name, value]) => [name.slice('requests'.length), value]));
}

/** The sums of a node's statistics for `job` that are not 0. */
export function figuresOf(node) {
  const figures = {};
  for (const row of node.statistics().patterns.filter(({ pattern }) => pattern === 'job')) {
    for (const name of ['count', 'errors', 'open', 'backlog'])
      if (row[name] !== 0) figures[name] = (figures[name] ?? 0) + row[name];
  }
  return figures;
}
