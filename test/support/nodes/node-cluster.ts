import assert from 'node:assert/strict';
import { GwyhNode } from '../../../lib/runtime/index.js';
import type { PathModel } from '../../../lib/testing/path-model.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

export const bytes = (value: unknown = '') => Buffer.from(String(value));
export const text = (payload: Uint8Array) => Buffer.from(payload).toString();

/** `GwyhNode`s on a virtual network. For stalls, crashes and a record of each delivery, use a `Deployment`. */
export class NodeCluster {
  readonly network: VirtualNetwork;
  readonly nodes: GwyhNode[] = [];
  /** Warnings, errors and `missed` events of all nodes. */
  readonly complaints = [];

  constructor(seed = 1, paths?: PathModel) {
    this.network = new VirtualNetwork({ seed, paths });
  }

  get running() {
    return this.nodes.filter(node => !node.isClosed);
  }

  /** Creates a node without starting it. By default, its peers are the two latest nodes. */
  create({ peers = this.running.slice(-2).map(({ address }) => `${address.address}:6969`), ...options } = {}) {
    const complain = complaint => void this.complaints.push(complaint);
    const node = new GwyhNode({
      network: this.network,
      bind: `${this.network.newAddress()}:6969`,
      keys: [`hex:${'7b1e40c9'.repeat(8)}`],
      peers,
      logger: { log() {}, warn: complain, error: complain },
      ...options,
    });
    node.on('missed', complain);
    this.nodes.push(node);
    return node;
  }

  /** Starts nodes, by number or from a list of options, and waits until all know each other. */
  async add(specs: number | object[], setUp = (_node: GwyhNode, _index: number): unknown => undefined) {
    const added: GwyhNode[] = [];
    for (const options of typeof specs === 'number' ? Array.from({ length: specs }, () => ({})) : specs) {
      const node = this.create(options);
      setUp(node, added.push(node) - 1);
      await node.start();
    }
    await this.converge();
    return added;
  }

  async converge() {
    const { running, network } = this;
    await network.run(1);
    const isJoined = () => running.every(node => node.members().length === running.length - 1);
    for (let i = 0; i < 240 && !isJoined(); i++) network.advance(500);
    assert.ok(isJoined(), 'The cluster did not converge.');
    network.advance(2_000);
  }

  isolate(...nodes: GwyhNode[]) {
    this.network.partition(nodes.map(({ address }) => address.address));
  }

  /** Runs until the promise settles. Returns its value or its error. */
  async outcome(promise: Promise<unknown>) {
    const outcomes = [];
    const keep = outcome => outcomes.push(outcome);
    promise.then(keep, keep);
    assert.ok(await this.network.runUntil(() => outcomes.length > 0, 120_000), 'The promise did not settle.');
    return outcomes[0];
  }
}

/** Opens a reply stream and records what it yields. */
export function record(node: GwyhNode, name: string, payload = bytes(), options = {}) {
  const log = { replies: [], ends: [], cancel: () => {} };
  const observer = {
    next: reply => void log.replies.push(text(reply)),
    error: error => void log.ends.push(error.name),
    complete: () => void log.ends.push('complete'),
  };
  log.cancel = node.requestStream(name, payload, observer, options);
  return log;
}
