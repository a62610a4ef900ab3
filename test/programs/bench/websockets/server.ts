/** One socket.io server of the benchmark. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter';
import { Redis } from 'ioredis';
import { Server } from 'socket.io';
import { createAdapter } from '../../../../lib/adapters/socket.io/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { nowUs } from '../clock.js';
import { pause, serveQuestions, until } from '../processes.js';

export interface ServerSetup {
  readonly address: string;
  /** Without it, the server uses gwyh. */
  readonly redis: { readonly host: string; readonly port: number } | undefined;
  readonly peers: string[];
}

export interface ServerHello {
  readonly url: string;
  readonly peer: string;
}

/** Waits for this many servers, or broadcasts: one message per `intervalMs`, or else as fast as possible. */
export type ServerQuestion = { readonly servers: number } | { readonly count: number; readonly intervalMs?: number };

const PER_TURN = 100;
const TEXT = 'x'.repeat(100);

const { address, redis, peers } = JSON.parse(process.argv[2]!) as ServerSetup;
const logger = { log() {}, warn: console.error, error: console.error };
const node = redis
  ? undefined
  : new GwyhNode({ bind: `${address}:0`, peers, keys: [`hex:${'5c'.repeat(32)}`], logger });
const http = createServer().listen(0, address);
const io = new Server(http, {
  adapter: redis ? createRedisAdapter(new Redis(redis), new Redis(redis)) : createAdapter(node!),
});
await Promise.all([once(http, 'listening'), node?.start()]);

serveQuestions<ServerQuestion>(
  { url: `http://${address}:${(http.address() as AddressInfo).port}`, peer: `${address}:${node?.address.port}` },
  async question => {
    if ('servers' in question) {
      return until(async () => (await io.sockets.adapter.serverCount()) === question.servers, 20_000, 'all servers');
    }
    for (let n = 1; n <= question.count; n++) {
      io.emit('news', { n, sentUs: nowUs(), text: TEXT });
      if (question.intervalMs !== undefined) await pause(question.intervalMs);
      else if (n % PER_TURN === 0) await nextTurn();
    }
  },
);
