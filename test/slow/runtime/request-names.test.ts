// Real memory can be measured only in a process that does nothing else.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const PROGRAM = `
  import { GwyhNode } from 'nestjs-gwyh/node';
  import { VirtualNetwork } from 'nestjs-gwyh/testing';
  const network = new VirtualNetwork();
  const node = new GwyhNode({ network, peers: [], logger: { log() {}, warn() {}, error() {} } });
  await node.start();
  const errors = new Set();
  let orders = 0;
  async function heapAfter(batches) {
    for (let batch = 0; batch < batches; batch++) {
      const ask = () => node.request('orders.' + orders++, new Uint8Array(), { timeoutMs: 10 });
      await network.until(Promise.all(Array.from({ length: 500 }, () => ask().catch(({ name }) => errors.add(name)))));
    }
    gc();
    return process.memoryUsage().heapUsed;
  }
  const before = await heapAfter(10);
  const bytesPerName = ((await heapAfter(40)) - before) / (40 * 500);
  console.log(JSON.stringify({ bytesPerName, errors: [...errors] }));`;

it('a node does not grow with the requests that have an id in their name', async () => {
  const args = ['--expose-gc', '--input-type=module', '--eval', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: join(import.meta.dirname, '../../..') });
  const { bytesPerName, errors } = JSON.parse(stdout);
  expect(errors).toEqual(['GwyhNoHandlerError']);
  expect(bytesPerName).toBeLessThan(60);
});
