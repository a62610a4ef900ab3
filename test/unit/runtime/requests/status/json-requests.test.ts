import { expect, it } from 'vitest';
import { replyJson, requestJson } from '../../../../../lib/runtime/requests/status/json-requests.js';
import { startNodes } from '../lab.js';

async function ask(answer) {
  // A larger chunk would be refused.
  const { cluster, network, caller, server, open } = await startNodes([{ maxMessageBytes: 1_024 }]);
  const startedAt = network.now();
  const reply = requestJson(caller, 'job', {}, { member: server.id, timeoutMs: 500 });
  network.advance(20);
  answer(open[0]);
  return { outcome: await cluster.outcome(reply), ms: network.now() - startedAt };
}

it('a value travels in chunks of 1,024 bytes', async () => {
  const value = 'é'.repeat(1_100);
  expect((await ask(request => replyJson(request, value))).outcome).toBe(value);
});

it('the timeout also covers the chunks after the first', async () => {
  const { outcome, ms } = await ask(request => request.write(Buffer.from('[')));
  expect([outcome.message, Math.round(ms)]).toEqual([expect.stringContaining('no reply within 500 ms.'), 500]);
});
