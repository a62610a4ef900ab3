import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Agent, get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';

const ROUNDS = 20;
const BURST = 200;
const LONE_REQUESTS = 50;

async function startReplicas(size) {
  const { VITEST_WORKER_ID: _, ...env } = process.env;
  const replicas = [];
  while (replicas.length < size) {
    const peers = replicas.slice(0, 2).map(({ address }) => address);
    const child = fork(new URL('throttled-app.mjs', import.meta.url), peers, { env, execArgv: [] });
    onTestFinished(() => void child.kill('SIGKILL'));
    const [hello] = await once(child, 'message');
    replicas.push({ child, ...hello });
  }
  return replicas;
}

export function testBursts(size: number) {
  it(`${size} processes admit exactly the limit of each burst, at eight datagrams a request at most`, async () => {
    const replicas = await startReplicas(size);
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());

    async function total(field) {
      const replies = replicas.map(({ child }) => (child.send({}), once(child, 'message')));
      return (await Promise.all(replies)).reduce((sum, [state]) => sum + state[field], 0);
    }
    async function isAdmitted(index, caller) {
      const [response] = await once(get(`${replicas[index % size].url}?caller=${caller}`, { agent }), 'response');
      await once(response.resume(), 'end');
      return response.statusCode === 200;
    }
    async function burst(caller) {
      const results = await Promise.all(Array.from({ length: BURST }, (_, i) => isAdmitted(i, caller)));
      return results.filter(Boolean).length;
    }
    async function datagramsOf(step) {
      const before = await total('sent');
      for (let i = 0; i < LONE_REQUESTS; i++) await Promise.all([step(i), sleep(30)]);
      return (await total('sent')) - before;
    }

    await expect.poll(() => total('members'), { timeout: 60_000 }).toBe(size * (size - 1));
    // Code that runs for the first time on shared cores can keep a replica silent for over 100 ms.
    for (let i = 0; i < 30 * size; i++) await isAdmitted(i, `warm-${i % 41}`);
    await sleep(1_000);

    const admitted = [];
    const before = await total('sent');
    for (let round = 0; round < ROUNDS; round++) admitted.push(await burst(`burst-${round}`));
    const inBursts = ((await total('sent')) - before) / ROUNDS / BURST;
    await sleep(500);
    const idle = await datagramsOf(() => {});
    const alone = ((await datagramsOf(i => isAdmitted(i, `lone-${i}`))) - idle) / LONE_REQUESTS;
    console.log({ admitted: admitted.join(), inBursts, alone });

    expect(admitted).toEqual(Array(ROUNDS).fill(10));
    expect(inBursts).toBeLessThanOrEqual(8);
    expect(alone).toBeLessThanOrEqual(8);
  }, 300_000);
}
