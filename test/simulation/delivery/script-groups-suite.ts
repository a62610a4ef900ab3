import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll, upTo } from '../direct/switch.js';

export function testScriptsUnderLoss(size: number) {
  it(`scripts hand over or count their group events under loss, among ${size} members`, async () => {
    const hosts = createSwitch();
    const workers = [];
    for (const i of upTo(size))
      workers.push(await addHost(hosts, { [`job.${i}`]: null }, { server: { queue: `group-${i}` } }));
    await joinAll(hosts);
    hosts.loss = 0.1;
    for (const id of upTo(8)) {
      const script = await addHost(hosts, {}, { peers: [workers[0].host] });
      for (const i of upTo(size)) void script.emit(`job.${i}`, id);
      script.close();
      await hosts.until(() => script.isClosed);
      const { groupEventsSent, groupEventsLost } = script.node.metrics();
      expect(groupEventsSent).toBe(size);
      expect(workers.filter(({ ids }) => !ids().includes(id)).length).toBeLessThanOrEqual(groupEventsLost);
    }
  });
}
