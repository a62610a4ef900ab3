import { expect, it } from 'vitest';
import { createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { randomUnit } from '../../../lib/engine/base/random.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';
import { seedsUpTo } from '../../support/seeds.js';

const bySender = (messages: string[]) => messages.toSorted((a, b) => parseInt(a) - parseInt(b));

it.each(seedsUpTo(3))(
  'moving clients get every message once and in order during a rolling restart, seed %i',
  async seed => {
    const { cluster, network, servers, addServer, connect } = await startRecoveryLab(3, { seed });
    const random = (below: number) => Math.floor(below * randomUnit(target => network.random(target)));
    const emitters = (await cluster.add(2)).map(node => createEmitter(node, { key: 'nestjs-gwyh' }));
    const clients = [];
    while (clients.length < 6) clients.push(await connect(new Client(), servers[clients.length % 3]));
    // Each server gets the senders' messages in another order.
    const latencies = new Map();
    network.conditions = (from, to) => {
      const path = `${from.address} ${to.address}`;
      return { loss: 0.03, latencyMs: latencies.get(path) ?? latencies.set(path, 1 + random(60)).get(path) };
    };
    const sent = [];
    const returnAt = new Map<Client, number>();
    for (let step = 0; step < 500 || returnAt.size > 0; step++) {
      const senders = [...emitters, ...servers.map(({ io }) => io)];
      const sender = senders[random(senders.length)];
      sent.push(`${(sender.label ??= step)}:${step}`);
      sender.to('room').emit('news', sent.at(-1));
      sender.to('elsewhere').emit('news', 'for others');
      const client = clients[random(30)];
      if (step < 500 && client?.isConnected && !returnAt.has(client)) {
        if (random(2) === 0) client.disconnect();
        else client.hears = false;
        returnAt.set(client, step + random(40));
      }
      if (step === 150) void addServer().then(added => added.node.ready().then(() => servers.push(added)));
      if (step === 300) {
        const [closing] = servers.splice(0, 1);
        for (const each of clients.filter(({ sid }) => closing.io.sockets.sockets.has(sid)))
          returnAt.set(each, step + 25 + random(40));
        void closing.close();
      }
      for (const [each, at] of returnAt) {
        // A client that returns before the handover has arrived is not recovered.
        if (at > step || (step > 250 && step < 325)) continue;
        returnAt.delete(each);
        each.connect(servers[random(servers.length)]);
      }
      await network.run(20);
    }
    await network.run(3_000);
    for (const client of clients) {
      expect(client.recovered).toBe(true);
      expect(bySender(client.news)).toEqual(bySender(sent));
    }
  },
);
