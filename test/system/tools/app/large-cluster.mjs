// 200 nodes on a virtual network, one of which serves the dashboard.
import { setTimeout as delay } from 'node:timers/promises';
import { startDashboard } from 'nestjs-gwyh/dashboard';
import { GwyhNode } from 'nestjs-gwyh/node';
import { VirtualNetwork } from 'nestjs-gwyh/testing';

const ZONES = ['ap-south', 'eu-north', 'eu-west', 'us-east', 'us-west'];
const zoneOf = ({ address }) => Number(address.split('.')[2]);
const network = new VirtualNetwork({
  conditions: (from, to) => ({ latencyMs: 0.5 + 15 * Math.abs(zoneOf(from) - zoneOf(to)) }),
});
const shared = { network, peers: '10.0.0.1', logger: { log() {}, warn() {}, error: console.error } };
const nodes = Array.from(
  { length: 200 },
  (_, i) => new GwyhNode({ ...shared, zone: ZONES[i % 5], bind: `10.0.${i % 5}.${1 + Math.floor(i / 5)}` }),
);
for (const node of nodes) await node.start();
await network.run(5_000);
console.log((await startDashboard(nodes[0])).url);
process.stdin.on('end', () => process.exit()).resume();
for (let turn = 0; ; turn++) {
  if (turn % 10 === 0) void nodes[1].broadcast(Uint8Array.of(1));
  await network.run(100);
  await delay(100);
}
