import { expect, it } from 'vitest';
import { formatEndpoint } from '../../../lib/engine/base/endpoint.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

const isHello = (datagram: Uint8Array) => datagram.length >= 168 && datagram.length <= 231;

it('copies of a handshake answer from other addresses make a node dial none of them', () => {
  const cluster = new VirtualCluster({ seed: 3 });
  const [dialler, , other, dead] = [cluster.add(), cluster.add(), cluster.add(), cluster.add()];
  const { network } = cluster;
  cluster.join();
  dead!.kill();
  let hello: Uint8Array | undefined;
  let answer: Uint8Array | undefined;
  let dialled = 0;
  network.onDatagram = (from, to, datagram) => {
    const way = `${formatEndpoint(from)} ${formatEndpoint(to)}`;
    if (from.port === 6969 && to.address.startsWith('203.0.')) dialled++;
    if (
      hello === undefined &&
      way === `${formatEndpoint(dialler!.endpoint)} ${formatEndpoint(dead!.endpoint)}` &&
      isHello(datagram)
    ) {
      // A Hello to somebody who is gone, to another member, as if it came from who said it.
      hello = datagram.slice();
      network.schedule(network.now(), () => other!.inject(dialler!.endpoint, hello!.slice()));
    } else if (
      hello !== undefined &&
      answer === undefined &&
      way === `${formatEndpoint(other!.endpoint)} ${formatEndpoint(dialler!.endpoint)}` &&
      datagram.length === 168
    ) {
      answer = datagram.slice();
    }
  };
  expect(network.advanceUntil(() => answer !== undefined, 30_000)).toBe(true);
  for (let i = 0; i < 300; i++) dialler!.inject({ address: `203.0.${i >> 8}.${i & 255}`, port: 53 }, answer!.slice());
  cluster.advance(20_000);
  expect(dialled).toBe(0);
});
