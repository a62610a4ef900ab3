import { expect, it } from 'vitest';
import { GwyhNode } from '../../lib/index.js';
import { VirtualNetwork } from '../../lib/testing/index.js';
import { bytes, NodeCluster, text } from '../support/nodes/node-cluster.js';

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
