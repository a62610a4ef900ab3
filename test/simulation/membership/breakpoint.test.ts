import { readFileSync } from 'node:fs';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

it.each([
  { paused: 'server', pauseMs: 15_000, detectionTimeMs: 3_000, outcome: 'reply' },
  { paused: 'server', pauseMs: 25_000, detectionTimeMs: 3_000, outcome: 'GwyhMemberLostError' },
  { paused: 'server', pauseMs: 50_000, detectionTimeMs: 60_000, outcome: 'reply' },
  { paused: 'server', pauseMs: 70_000, detectionTimeMs: 60_000, outcome: 'GwyhMemberLostError' },
  { paused: 'server', pauseMs: 400_000, detectionTimeMs: 600_000, outcome: 'reply' },
  { paused: 'caller', pauseMs: 400_000, detectionTimeMs: 600_000, outcome: 'reply' },
])(
  'a request outlasts a pause of 20 s, or of a longer detection time: %j',
  async ({ paused, pauseMs, detectionTimeMs, outcome }) => {
    const cluster = new NodeCluster(1, { defaults: () => ({ detectionTimeMs, requestTimeoutMs: 600_000 }) });
    const [caller, server] = await cluster.add(2);
    server.serve('order', () => bytes('reply'));
    await cluster.pass(1_000);
    const reply = caller.request('order', bytes()).then(
      ({ payload }) => text(payload),
      error => error.name,
    );
    await cluster.network.run(0);
    cluster.instances[paused === 'caller' ? 0 : 1].freeze(pauseMs);
    await cluster.pass(pauseMs + 10_000);
    expect(await Promise.race([reply, 'pending'])).toBe(outcome);
  },
);

describe("with the manual's debugging settings", () => {
  const section = readFileSync(new URL('../../../docs/guides/module.md', import.meta.url), 'utf8').split(
    '## Debugging',
  )[1];
  const variables = [...section.split('\n## ')[0].matchAll(/(GWYH_\w+)=(\w+)/g)];
  beforeEach(() => {
    for (const [, name, value] of variables) vi.stubEnv(name, value);
    return () => vi.unstubAllEnvs();
  });

  it.each([45_000, 540_000])('a listener handles the events of a pause of %i ms', async pauseMs => {
    const cluster = new NodeCluster();
    const handled = [];
    const [emitter] = await cluster.add(
      2,
      (node, i) => i === 1 && node.onBroadcast(payload => handled.push(text(payload))),
    );
    const events = Array.from({ length: 15 }, (_, i) => `event ${i}`);
    cluster.instances[1].freeze(pauseMs);
    for (const event of events) {
      void emitter.broadcast(bytes(event));
      await cluster.pass(pauseMs / events.length, 1_000);
    }
    await cluster.pass(15_000);
    expect(handled).toEqual(events);
  });

  it.each([1, 2])('a seed that is killed and restarted again and again is found each time (seed %i)', async seed => {
    const cluster = new NodeCluster(seed, { defaults: () => ({ peers: ['10.9.0.1:6969'] }) });
    const [, other] = await cluster.add([{ bind: '10.9.0.1:6969' }, {}]);
    let [running] = cluster.instances;
    const waits = [];
    for (const upMs of [100_000, 5_000, 20_000, 5_000, 40_000, 5_000, 5_000, 5_000, 5_000, 5_000]) {
      await cluster.pass(upMs, 1_000);
      running.crash();
      await cluster.pass(2_000);
      running = await cluster.start({ bind: '10.9.0.1:6969' });
      const startedAt = cluster.network.now();
      await cluster.until(() => running.node.members().some(({ id }) => id === other.id), 600_000);
      waits.push(cluster.network.now() - startedAt);
    }
    expect(Math.max(...waits)).toBeLessThan(5_000);
  });
});

it('a member that falls silent on the default port is not called another cluster', async () => {
  const network = new VirtualNetwork();
  const warnings = [];
  const logger = { log() {}, warn: line => warnings.push(line), error() {} };
  const [first, second] = [1, 2].map(() => new GwyhNode({ network, logger }));
  await network.until(Promise.all([first.ready(), second.ready()]));
  network.block(first.address, second.address);
  network.block(second.address, first.address);
  await network.run(80_000);
  expect(warnings.join()).toContain('No response from the seeds');
  expect(warnings.join()).not.toContain('Another cluster');
});
