// Numbered events in a `NodeCluster`, with a record of who accepted and who handled each.
import { GwyhNode } from '../../../lib/runtime/index.js';
import { announceNoInterest } from './gossip-only.js';
import type { Instance } from './instance.js';
import { DNS_NAME, NodeCluster } from './node-cluster.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';

/**
 * A cluster whose instances find each other by one DNS name, and record what they handle.
 * @param options those of every instance, or a function that gives them for a host. See also `createRecordingNode()`.
 */
export function createDeployment(seed: number, conditions = {}, options = {}, paths = undefined) {
  const defaults = host => ({ peers: [DNS_NAME], ...(typeof options === 'function' ? options(host) : options) });
  return Object.assign(new NodeCluster(seed, { conditions, paths, defaults, createNode: createRecordingNode }), {
    /** The events that their emitters accepted. */
    events: [],
    nextNumber: 0,
    /** Chooses the pattern of an emit, such as `p1`. Events without one go to every instance. */
    nextPattern: (): string | undefined => undefined,
  });
}

/** `Node` can be the class of the last release. Without `patterns`, the node handles everything. */
function createRecordingNode({ Node = GwyhNode, patterns = undefined, isGossipOnly = false, ...options }, instance) {
  const { network } = instance;
  const node = new Node(options);
  Object.assign(instance, {
    node,
    /** When each event was handled, by its number. */
    handledAt: new Map(),
    duplicates: 0,
    /** The events in the order in which they were handled, and how often `missed` was raised before each. */
    handled: [],
    /** Ids of the nodes that it lists as members. */
    members: new Set(),
    joinedAt: Infinity,
  });
  if (isGossipOnly) announceNoInterest(node);
  function handle(payload, { origin }) {
    const view = new DataView(payload.buffer, payload.byteOffset);
    const number = view.getUint32(0);
    // Like a Nest server, it ignores what gossip brings for other handlers.
    if (view.getUint8(4) > 0 && !handles(instance, `p${view.getUint8(4)}`, Infinity)) return;
    instance.handled.push({ number, origin: origin.id, missed: instance.missed.length });
    if (instance.handledAt.has(number)) instance.duplicates++;
    else instance.handledAt.set(number, network.now());
  }
  if (patterns === undefined) node.onBroadcast(handle);
  else {
    internalsOf(node).onBroadcastEvent(event => handle(event.payload, event));
    listenTo(instance, patterns);
  }
  node.on('ready', () => void (instance.joinedAt = Math.min(instance.joinedAt, network.now())));
  node.on('up', ({ id }) => void instance.members.add(id));
  node.on('down', ({ id }) => void instance.members.delete(id));
  node.on('left', ({ id }) => void instance.members.delete(id));
  return node;
}

/** Starts so many instances, and waits until the cluster is whole. Returns all that run. */
export async function startInstances(deployment: NodeCluster, count: number) {
  for (let i = 0; i < count; i++) await deployment.start();
  await waitUntilWhole(deployment);
  return deployment.running;
}

export async function waitUntilWhole(deployment: NodeCluster) {
  if (!(await deployment.until(() => deployment.isWhole))) throw new Error('The cluster did not form.');
}

/** Replaces the patterns of an instance, which are `p1`, `p2` and so on. `patterns` says since when it handles each. */
export function listenTo(instance, names: string[]) {
  instance.patterns = new Map(names.map(name => [name, instance.patterns?.get(name) ?? instance.network.now()]));
  internalsOf(instance.node).announceInterest(instance, { names, wildcards: [] });
}

/** Whether an instance has handled the pattern from before that time until now. */
function handles({ patterns }, pattern: string | undefined, since: number) {
  return pattern === undefined || patterns === undefined || patterns.get(pattern) < since;
}

export function emitEvents(
  deployment,
  origin: Instance,
  count = 1,
  bytes = 40,
  zones?: string[],
  pattern = deployment.nextPattern(),
) {
  const { network } = deployment;
  const { node } = origin;
  const emittedAt = network.now();
  for (let i = 0; i < count; i++) {
    const number = deployment.nextNumber++;
    const payload = Buffer.alloc(bytes);
    payload.writeUInt32BE(number);
    payload[4] = Number(pattern?.slice(1) ?? 0);
    (pattern === undefined
      ? node.broadcast(payload, { zones })
      : internalsOf(node).emitEvent(pattern, payload, { zones })
    ).then(
      () => deployment.events.push({ number, origin, zones, pattern, at: network.now(), emittedAt }),
      () => {},
    );
  }
}

/** The events in the scope of an instance that were emitted after it joined. */
export function eventsFor({ events }, instance) {
  return events.filter(
    ({ origin, emittedAt, zones, pattern }) =>
      origin !== instance &&
      handles(instance, pattern, emittedAt) &&
      emittedAt > instance.joinedAt &&
      (zones?.includes(instance.node.zone) ?? true),
  );
}

/** Pairs of an event and a running instance that should have handled it, and has not. */
export function unhandledIn(deployment) {
  return deployment.running.flatMap(instance =>
    eventsFor(deployment, instance)
      .filter(({ number }) => !instance.handledAt.has(number))
      .map(({ number, origin }) => `${instance.host} lacks event ${number} of ${origin.host}`),
  );
}

/** How many events the log of an instance reports as not delivered. */
export function undeliveredBy({ warnings }: Instance) {
  return warnings.reduce((sum, line) => sum + Number(/^(\d+) events? \w+ not delivered/.exec(line)?.[1] ?? 0), 0);
}
