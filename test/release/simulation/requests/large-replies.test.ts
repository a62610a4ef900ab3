import { expect, it } from 'vitest';
import { startLab, tally } from '../../../support/nodes/request-lab.js';

it('delivers 300 replies of 900 kB that are ready at once, and a small one before most of them', async () => {
  const { network, servers, send } = await startLab(1);
  const large = Buffer.alloc(900_000);
  // No reply has shown its size yet, so all handlers start.
  servers[0].node.serve('large', request => void network.schedule(network.now() + 100, () => request.end(large)));
  network.advance(100);
  const calls = Array.from({ length: 300 }, () => send({ timeoutMs: 120_000 }, { name: 'large' }));
  network.advance(150);
  const small = send();
  network.advanceUntil(() => small.end !== undefined && calls.at(-1).end !== undefined, 120_000);
  expect(tally([small, ...calls])).toEqual({ ok: 301 });
  expect(small.ms).toBeLessThan(50);
});
