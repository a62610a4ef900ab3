// Sends a burst between two nodes, and prints what the sender and the kernel report.
import { readFileSync } from 'node:fs';
import { GwyhNode } from 'nestjs-gwyh/node';

const EVENTS = 5_000;
const logger = { ...console, log() {} };
const sender = new GwyhNode({ bind: '10.9.0.1:7000', logger });
const receiver = new GwyhNode({ bind: '10.9.0.2:7000', peers: ['10.9.0.1:7000'], logger });
let received = 0;
const done = new Promise(resolve => receiver.onBroadcast(() => ++received === EVENTS && resolve()));
await Promise.all([sender.ready(), receiver.ready()]);
for (let i = 0; i < EVENTS; i++) await sender.broadcast(new Uint8Array(1_100));
await done;
// Lets the search for the datagram size end.
await new Promise(resolve => setTimeout(resolve, 2_000));

const [names, values] = readFileSync('/proc/net/snmp', 'utf8')
  .split('\n', 2)
  .map(line => line.split(' '));
const { socketOffload, sendErrors } = sender.metrics();
const [{ datagramBytes }] = sender.links();
const hasFragments = values[names.indexOf('FragCreates')] !== '0';
console.log(JSON.stringify({ socketOffload, sendErrors, datagramBytes, hasFragments }));
await Promise.all([sender.close(), receiver.close()]);
