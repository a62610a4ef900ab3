import 'reflect-metadata';
import { beforeAll, describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers } from '../groups/servers.js';

const PATH_MS = 60;
const ZONES = 3;

const KINDS = ['plain', 'group', 'service', 'request'];

const zoneOf = ({ address }) => Number(address.split('.')[3]) % ZONES;
const conditions = (from, to) => ({ latencyMs: zoneOf(from) === zoneOf(to) ? 0.25 : PATH_MS });

const engineOf = ({ node }) => node['running'].engine;
const hasSession = (from, to) => engineOf(from).peer(to.node.id) !== undefined;

/** Each instance is a service of its own, with one handler of each kind. */
async function startRegions(size: number) {
  const cluster = new NodeCluster(1, { conditions, defaults: address => ({ zone: `zone-${zoneOf({ address })}` }) });
  const { network } = cluster;
  const delays = [];
  const members = [];
  for (const i of numbers(size)) {
    const service = `service-${i}`;
    const instance = cluster.createInstance({ service });
    const { node, logger } = instance;
    const server = new GwyhServer(node, { logger, requests: true });
    const handle = ({ at }) => void delays.push(network.now() - at);
    for (const kind of ['plain', 'service']) server.addHandler(`${service}.${kind}`, handle, true);
    server.addHandler(`${service}.group`, handle, true, { queue: service });
    server.addHandler(`${service}.request`, async () => 'done', false);
    server.listen(() => undefined);
    members.push({ instance, node, service, client: new GwyhClientProxy(node, { logger, requests: true }) });
  }
  await cluster.converge();
  await cluster.pass(70_000, 1_000);

  /** Pairs in different zones without a session or early keys, with no member in two of them. */
  function findCold(count: number) {
    const pairs = [];
    for (const from of members) {
      const isCold = to => !hasSession(from, to) && !engineOf(from).unicast.early.canSend(to.node.id);
      const to = members.find(
        each => each.node.zone !== from.node.zone && isCold(each) && !pairs.flat().includes(each),
      );
      if (to !== undefined && pairs.length < count && !pairs.flat().includes(from)) pairs.push([from, to]);
    }
    expect(pairs).toHaveLength(count);
    return pairs;
  }

  function send(kind: string, [from, { service }], bytes: number) {
    const at = network.now();
    const data = { at, text: 'x'.repeat(bytes) };
    const pattern = `${service}.${kind}`;
    if (kind === 'request') from.client.send(pattern, data).subscribe(() => delays.push((network.now() - at) / 2));
    else (kind === 'service' ? from.client.forService(service) : from.client).emit(pattern, data);
  }

  /** In multiples of the path's delay. */
  async function measure(kind: string, pairs, bytes = 100) {
    for (const pair of pairs) send(kind, pair, bytes);
    await network.run(700);
    return delays.splice(0).map(ms => Math.round(ms / PATH_MS));
  }

  return { cluster, findCold, measure };
}

describe('between distant zones', () => {
  let regions;
  beforeAll(async () => {
    regions = await startRegions(30);
  }, 120_000);

  // A group's member is first asked whether it takes events.
  it.each([
    ['plain', 1],
    ['group', 3],
    ['service', 1],
    ['request', 1],
  ])('a first %s message takes %i times the path', async (kind, times) => {
    expect(await regions.measure(kind, regions.findCold(6))).toEqual(numbers(6).map(() => times));
  });

  it.each([
    [9_000, 1],
    [13_000, 5],
  ])('a first event of %i bytes takes %i times the path', async (bytes, times) => {
    expect(await regions.measure('plain', regions.findCold(2), bytes)).toEqual([times, times]);
  });

  it('a first event arrives once if the nodes that would carry it have stalled', async () => {
    const pairs = regions.findCold(1);
    const others = regions.cluster.instances.filter(each => !pairs[0].some(({ instance }) => instance === each));
    for (const each of others) each.stall();
    expect(await regions.measure('plain', pairs)).toEqual([5]);
    for (const each of others) each.resume();
    expect(await regions.measure('plain', [])).toEqual([]);
  });

  it('after their session has ended, two members still reach each other in the time of the path', async () => {
    const pairs = regions.findCold(12);
    await regions.measure('group', pairs);
    await regions.cluster.pass(90_000, 1_000);
    expect(pairs.filter(([from, to]) => hasSession(from, to)).length).toBeLessThan(3);
    for (const kind of KINDS)
      expect([kind, await regions.measure(kind, pairs.splice(0, 3))]).toEqual([kind, [1, 1, 1]]);
    expect(regions.cluster.complaints).toEqual([]);
  });
});
