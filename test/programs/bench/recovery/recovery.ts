import { io, type Socket } from 'socket.io-client';
import type { Bench } from '../bench.js';
import { cpuSeconds, Worker } from '../processes.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import type { ServerHello } from '../websockets/server.js';

export const SIDES = { builtIn: 'built-in', same: 'gwyh, same instance', other: 'gwyh, other instance' };
export type Side = keyof typeof SIDES;

const NAMES = Object.keys(SIDES) as Side[];
const CLIENTS = 1_000;
const EVENTS = 50_000;
const RUNS = 5;

export interface RecoveryResult {
  readonly clients: number;
  readonly events: number;
  /** The servers' CPU time per client, ms. */
  readonly runs: Record<Side, number>[];
}

export const recovery: Bench<RecoveryResult> = {
  summary: "CPU for quiet socket.io clients that reconnect at once, beside socket.io's own adapter",

  async run({ isQuick, progress }) {
    const runs: RecoveryResult['runs'] = [];
    while (runs.length < (isQuick ? 1 : RUNS)) {
      const run = { builtIn: 0, same: 0, other: 0 };
      for (const side of runs.length % 2 === 0 ? NAMES : NAMES.toReversed()) run[side] = await measure(side);
      progress(JSON.stringify(run));
      runs.push(run);
    }
    return { clients: CLIENTS, events: EVENTS, runs };
  },

  table: ({ runs }) =>
    textTable(
      ['', 'CPU per client, ms', 'ratio to built-in'],
      NAMES.map(side => [
        SIDES[side],
        spread(runs.map(run => run[side])),
        spread(runs.map(run => run[side] / run.builtIn)),
      ]),
    ),
};

function spread(values: number[]): string {
  return `${median(values).toFixed(2)} (${Math.min(...values).toFixed(2)} to ${Math.max(...values).toFixed(2)})`;
}

async function measure(side: Side): Promise<number> {
  const [first, home] = await startServer(side === 'builtIn' ? undefined : []);
  const [second, target] = side === 'other' ? await startServer([home.peer]) : [first, home];
  const options = { transports: ['websocket'], forceNew: true, reconnection: false, timeout: 120_000 };
  const clients = Array.from({ length: CLIENTS }, () => io(home.url, options));
  try {
    await Promise.all(clients.map(client => nextEvent(client, 'welcome')));
    for (const client of clients) Object.assign(client.io as object, { uri: target.url });
    for (const client of clients) client.io.engine.close();
    await first.ask({ events: EVENTS });
    const pids = [...new Set([first.pid, second.pid])];
    const before = cpuSeconds(pids);
    await Promise.all(clients.map(client => nextEvent(client.connect(), 'connect')));
    if (!clients.every(client => client.recovered)) throw new Error(`Not all clients recovered: ${SIDES[side]}`);
    return (1_000 * (cpuSeconds(pids) - before)) / CLIENTS;
  } finally {
    for (const client of clients) client.close();
    await Promise.all([first.end(), second.end()]);
  }
}

function startServer(peers: string[] | undefined): Promise<[Worker, ServerHello]> {
  return Worker.start<ServerHello>(new URL('server.js', import.meta.url), [JSON.stringify({ peers })]);
}

function nextEvent(client: Socket, event: string): Promise<unknown> {
  return new Promise((resolve, reject) =>
    client.once(event, resolve).once('connect_error', reject).once('disconnect', reject),
  );
}
