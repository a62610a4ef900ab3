import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

it("handlers that await events to each other's full queues do not stall", async () => {
  const hosts = createSwitch();
  const pair = [];
  for (const [own, other] of ['ab', 'ba']) {
    async function answer({ id }, host) {
      await hosts.sleep(id === 0 ? 1_500 : 1);
      if (id < 200) for (const reply of upTo(3)) await host.emit(other, 200 + 3 * id + reply);
    }
    pair.push(await addHost(hosts, { [own]: answer }, { server: { concurrency: 1 } }));
  }
  await joinAll(hosts);
  for (const id of upTo(200)) for (const [i, pattern] of ['b', 'a'].entries()) void pair[i].emit(pattern, id);
  await hosts.pass(10_000);
  for (const host of pair) expect(host.ids()).toEqual(upTo(800));
});
