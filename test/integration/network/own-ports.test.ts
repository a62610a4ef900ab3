import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { it } from 'vitest';
import { GwyhNode } from '../../../lib/index.js';

const logger = { log() {}, warn() {}, error() {} };

it.concurrent.for([true, false])(
  'a bind error names this process only while one of its nodes has the port, with offload: %s',
  { timeout: 30_000 },
  async (offload, { expect, onTestFinished }) => {
    async function start(port: number) {
      const node = new GwyhNode({ bind: `127.0.0.1:${port}`, peers: [], offload, logger });
      onTestFinished(() => node.close());
      await node.start();
      return node;
    }
    const first = await start(0);
    const { port } = first.address;
    await expect(start(port)).rejects.toMatchObject({
      code: 'EADDRINUSE',
      message: expect.stringContaining('of this process has this port'),
    });

    await first.close();
    const stranger = createSocket('udp4').bind(port, '127.0.0.1');
    onTestFinished(() => void stranger.close());
    await once(stranger, 'listening');
    await expect(start(port)).rejects.toThrow('another process has this port');
  },
);
