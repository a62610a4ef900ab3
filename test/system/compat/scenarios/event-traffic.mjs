import assert from 'node:assert/strict';
import { trafficData } from '../app/payloads.mjs';
import { eventually } from '../cluster.mjs';

/** Events that a node emits before `add()` resolves. */
const EVENTS_PER_STEP = 50;

/**
 * The options of two services. `handlers` maps a pattern to its queue group, or to false.
 * `order.created` has plain handlers and a group, and `order.paid` only groups.
 */
export const SERVICES = {
  orders: {
    service: 'orders',
    handlers: { traffic: false, 'order.created': false, 'order.paid': 'billing' },
    gateway: true,
  },
  stock: {
    service: 'stock',
    handlers: { traffic: false, 'stock.*': false, 'order.created': 'reservations', 'order.paid': 'shipping' },
    wildcards: true,
  },
};
const SERVICE_PATTERNS = ['traffic', 'order.created', 'order.paid', 'stock.changed'];

/** An id is `<emitter>/<pattern>/<number>`. The pattern `chat` stands for a socket.io broadcast. */
const patternOf = id => id.split('/')[1];

const hasFlowed = ({ sent }) => sent.length >= EVENTS_PER_STEP;

/** The node's queue group for an event, false for a plain handler, and undefined if it has no handler. */
function handlingOf({ options: { handlers = { traffic: false }, gateway } }, id) {
  const pattern = patternOf(id);
  if (pattern === 'chat') return gateway ? false : undefined;
  return handlers[pattern] ?? handlers[pattern.replace(/\..*/, '.*')];
}

/** Events from every node, while nodes come and go. */
export class EventTraffic {
  #cluster;
  /** For each node that takes part, the ids that were emitted before it had joined. */
  #sentBeforeJoin = new Map();
  #deliveries = 0;

  constructor(cluster) {
    this.#cluster = cluster;
  }

  get #sent() {
    return this.#cluster.all.flatMap(({ sent }) => sent);
  }

  /** Starts the traffic of nodes that have joined, and waits until it flows. */
  async add(nodes) {
    // Replies follow earlier IPC messages, so this brings the `sent` lists up to date.
    await Promise.all(this.#cluster.running.map(node => node.call('status')));
    for (const node of nodes) this.#sentBeforeJoin.set(node, new Set(this.#sent));
    for (const node of nodes) {
      const { handlers, gateway } = node.options;
      const patterns = handlers ? [...SERVICE_PATTERNS, ...(gateway ? ['chat'] : [])] : ['traffic'];
      await node.call('startTraffic', node.name, patterns);
    }
    await eventually(() => assert.ok(nodes.every(hasFlowed), 'traffic has stalled'));
  }

  /** The node's plain handlers get every event that the others have emitted since it joined, and it handles no others. */
  async check(node) {
    const [earlier, own] = [this.#sentBeforeJoin.get(node), new Set(node.sent)];
    const isPlain = id => handlingOf(node, id) === false && !own.has(id);
    const ids = this.#sent.filter(id => isPlain(id) && !earlier.has(id));
    const isIdle = Object.keys(node.options.handlers ?? { traffic: false }).length === 0;
    assert.ok(isIdle || ids.length > 0, `no events were emitted for ${node.name}`);
    await node.receives(ids);
    this.#deliveries += ids.length;

    const sent = new Set(this.#sent);
    const latest = new Map();
    for (const { id, data, origin } of node.received.values()) {
      if (!sent.has(id)) continue;
      assert.notEqual(handlingOf(node, id), undefined, `${node.name} handled ${id}`);
      assert.ok(data.body === trafficData(id), `${id} was corrupted`);
      if (!isPlain(id) || patternOf(id) === 'chat') continue;
      const number = Number(id.split('/').at(-1));
      assert.ok(number > (latest.get(origin) ?? -1), `${node.name} handled ${id} after number ${latest.get(origin)}`);
      latest.set(origin, number);
    }
  }

  /** Ends the traffic, checks the running nodes and the queue groups, and resolves with a summary. */
  async stop() {
    const nodes = [...this.#sentBeforeJoin.keys()];
    const running = nodes.filter(node => !node.isStopping);
    for (const node of running) await node.call('stopTraffic');
    for (const node of running) await this.check(node);

    let groupRuns = 0;
    for (const id of this.#sent) {
      for (const group of new Set(nodes.map(node => handlingOf(node, id)).filter(Boolean))) {
        const members = nodes.filter(node => handlingOf(node, id) === group);
        await eventually(() => {
          const runs = members.filter(({ received }) => received.has(id)).length;
          assert.equal(runs, 1, `${id} ran ${runs} times in the group ${group}`);
        });
        groupRuns++;
      }
    }
    return `${this.#deliveries} deliveries${groupRuns > 0 ? `, ${groupRuns} runs in groups` : ''}`;
  }
}
