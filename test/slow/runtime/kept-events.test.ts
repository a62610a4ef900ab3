// Real memory can be measured only in a process that does nothing else.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const PROGRAM = `
  import 'reflect-metadata';
  import { setTimeout as pause } from 'node:timers/promises';
  import { GwyhClientProxy, GwyhNode, GwyhServer } from 'nestjs-gwyh';
  import { VirtualNetwork } from 'nestjs-gwyh/testing';
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const sender = new GwyhNode({ network, peers: [], logger });
  await sender.start();
  const worker = new GwyhNode({ network, peers: [sender.address.address + ':' + sender.address.port], logger });
  const server = new GwyhServer(worker, { logger });
  const { queue, hasIds } = JSON.parse(process.argv[1]);
  let handled = 0;
  // Behind a job that never ends, the others stay with their sender.
  const outcome = queue === undefined ? Promise.resolve() : new Promise(() => {});
  function handle() {
    handled++;
    return outcome;
  }
  server.addHandler('order.*', handle, true, { queue, concurrency: 1 });
  await new Promise(resolve => server.listen(resolve));
  const client = new GwyhClientProxy(sender, { logger });
  await network.run(6_000);
  async function bufferBytes() {
    gc();
    await pause(50);
    gc();
    return process.memoryUsage().arrayBuffers;
  }
  const before = await bufferBytes();
  for (let id = 0; id < 500; id++) {
    // As an HTTP reply does.
    Buffer.from('x'.repeat(20_000));
    client.emit('order.' + (hasIds ? id : 'paid'), { id });
    await network.run(5);
  }
  console.log(JSON.stringify({ handled, bytesPerEvent: ((await bufferBytes()) - before) / 500 }));
  process.exit();`;

it.each([
  ['events', {}],
  ['events with an id in their pattern', { hasIds: true }],
  ['waiting jobs', { queue: 'workers' }],
])("small %s keep none of the application's Buffers in memory", async (_, options) => {
  const args = ['--expose-gc', '--input-type=module', '--eval', PROGRAM, JSON.stringify(options)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: join(import.meta.dirname, '../../..') });
  const { handled, bytesPerEvent } = JSON.parse(stdout);
  expect(handled).toBeGreaterThan(0);
  expect(bytesPerEvent).toBeLessThan(2_000);
});
