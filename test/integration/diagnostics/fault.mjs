// Four nodes on a virtual network. The first emits to the second, which suffers the fault in the first argument.
import { GwyhNode } from '../../../dist/lib/runtime/index.js';
import { VirtualNetwork } from '../../../dist/lib/testing/index.js';

const [fault, seed = 1] = process.argv.slice(2);
const virtual = new VirtualNetwork({ seed: Number(seed) });
const endpoints = [1, 2, 3, 4].map(host => ({ address: `10.0.0.${host}`, port: 6969 }));
const [emitter, listener] = endpoints;
let frozenUntil = 0;

/** The network as a process sees it, whose callbacks wait while it is frozen. */
function networkOf(endpoint) {
  const run = callback =>
    endpoint === listener && virtual.now() < frozenUntil ? virtual.schedule(frozenUntil, callback) : callback();
  return {
    random: virtual.random,
    now: () => virtual.now(),
    wallClock: () => virtual.wallClock(),
    resolve: name => virtual.resolve(name),
    endOfTurn: callback => virtual.endOfTurn(() => run(callback)),
    bind: (local, receive) => virtual.bind(local, (from, datagram) => run(() => receive(from, datagram))),
    schedule(at, callback) {
      let isCancelled = false;
      virtual.schedule(at, () => run(() => isCancelled || callback()));
      return () => (isCancelled = true);
    },
  };
}

const FAULTS = {
  none() {},
  cut() {
    virtual.block(emitter, listener);
    virtual.block(listener, emitter);
  },
  loss() {
    virtual.conditions = (from, to) => ({
      loss: from.address === emitter.address && to.address === listener.address ? 0.1 : 0,
    });
  },
  freeze() {
    frozenUntil = virtual.now() + 4_000;
  },
  overload() {
    const name = '%s\n\u001b[2J\u2028\u202e:5f0c8a1e-77b2-4c1d-9e3a-0d4f6b2c91be';
    nodes[1].serve(name, () => new Promise(() => {}), { concurrency: 1 });
    const request = timeoutMs => nodes[0].request(name, Buffer.from('the payload'), { timeoutMs }).catch(() => {});
    virtual.schedule(virtual.now() + 1_000, () => [2_000, 500].map(request));
  },
};

const nodes = endpoints.map(
  endpoint =>
    new GwyhNode({
      network: networkOf(endpoint),
      bind: `${endpoint.address}:${endpoint.port}`,
      peers: ['10.0.0.1:6969'],
      keys: [`hex:${'5e0c91d7'.repeat(8)}`],
      logger: { log() {}, warn() {}, error() {} },
    }),
);
let received = 0;
nodes[1].onBroadcast(() => received++);
for (const node of nodes) await node.start();
await virtual.run(5_000);

for (let i = 0; i < 150; i++) {
  if (i === 10) FAULTS[fault]();
  void nodes[0].broadcast(Buffer.from('the payload'));
  await virtual.run(100);
}
await virtual.run(2_000);
console.log(JSON.stringify({ received, emitter: nodes[0].id, listener: nodes[1].id }));
