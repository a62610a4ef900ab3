/** Runs in a new network namespace, and prints the timings of all rounds as JSON. */
import { execFileSync } from 'node:child_process';
import { runWithChildren, Worker } from '../processes.js';
import { startBroker } from '../transports/broker.js';
import type { Timing } from './application.js';

export interface Rounds {
  readonly natsVersion: string;
  readonly inFlight: number;
  readonly rounds: Record<'gwyh' | 'nats', Timing>[];
}

/** A documentation address (RFC 5737). The node treats it like another machine's. */
const HOST = '192.0.2.1';
const IN_FLIGHT = 100;
const APPLICATION = new URL('./application.js', import.meta.url);

await runWithChildren(async () => {
  execFileSync('ip', ['link', 'set', 'lo', 'up', 'mtu', '1500']);
  execFileSync('ip', ['address', 'add', `${HOST}/32`, 'dev', 'lo']);
  const broker = await startBroker('nats', HOST);
  const clients: [string, Worker][] = [];
  for (const transport of ['gwyh', 'nats']) {
    const args = [transport, HOST, `${broker.port}`];
    await Worker.start(APPLICATION, ['server', ...args]);
    const [client] = await Worker.start(APPLICATION, ['client', ...args]);
    await client.ask({ inFlight: IN_FLIGHT, ms: 2_000 });
    await client.ask({ inFlight: 1, ms: 1_000 });
    clients.push([transport, client]);
  }
  const rounds: Record<string, Timing>[] = [];
  for (let i = 0; i < Number(process.argv[2]); i++) {
    rounds[i] = {};
    for (const [transport, client] of i % 2 === 0 ? clients : clients.toReversed()) {
      const single = await client.ask<Timing>({ inFlight: 1, ms: 1_000 });
      const { perSecond } = await client.ask<Timing>({ inFlight: IN_FLIGHT, ms: 1_500 });
      rounds[i][transport] = { ...single, perSecond };
    }
  }
  console.log(JSON.stringify({ natsVersion: broker.version, inFlight: IN_FLIGHT, rounds }));
  return 0;
});
