import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll } from './switch.js';

const received = hosts => hosts.map(({ node }) => node.metrics().bytesReceived);
const sum = list => list.reduce((a, b) => a + b);

/** Three services of two replicas exchange 1,000 events a second. All other members handle something else. */
async function measure(members: number) {
  const hosts = createSwitch();
  const all = [];
  for (let i = 0; i < members; i++) all.push(await addHost(hosts, { [i < 6 ? `to.${i % 3}` : 'other']: null }));
  await joinAll(hosts);
  await hosts.pass(20_000, 500);
  const [busy, bystanders] = [all.slice(0, 6), all.slice(6)];
  async function during(run) {
    const before = received(all);
    await run();
    return received(all).map((bytes, i) => bytes - before[i]);
  }
  // Idle traffic varies, because members measure other paths now and then.
  const idle = [];
  for (let i = 0; i < 3; i++) idle.push(await during(() => hosts.pass(30_000, 500)));
  const loaded = await during(async () => {
    for (let id = 0; id < 30_000; id++) {
      void busy[id % 6].emit(`to.${(id + 1) % 3}`, id, 300);
      await hosts.pass(1, 1);
    }
  });
  await hosts.pass(100);
  expect(sum(busy.map(({ got }) => got.length))).toBe(60_000);
  expect(sum(bystanders.map(({ node }) => node.metrics().segmentsReceived))).toBe(0);
  // Among hundreds, some member is by chance not measured in any idle period.
  const meanIdle = sum(idle.flat()) / idle.flat().length;
  const idleOf = i => Math.max(meanIdle, ...idle.map(each => each[i]));
  const worstRatio = Math.max(...bystanders.map((_, i) => loaded[6 + i] / idleOf(6 + i)));
  return { worstRatio, bytesPerEvent: (sum(loaded) - sum(idle.flat()) / idle.length) / 30_000 };
}

export function testBystanders(members: number) {
  it(`with ${members} members, those that handle nothing receive little more than when idle`, async () => {
    const { worstRatio, bytesPerEvent } = await measure(members);
    expect(worstRatio).toBeLessThan(2);
    expect(bytesPerEvent).toBeLessThan(900);
  });
}
