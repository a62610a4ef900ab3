import type { GwyhAdapter } from '../../../../lib/adapters/socket.io/index.js';
import type { Bench } from '../bench.js';
import { choicesOption, countOption } from '../list-option.js';
import { medians } from '../statistics.js';
import { textTable } from '../text-table.js';
import { type Costs, Meter } from './meter.js';
import { Client, type Instance, Stage } from './stage.js';

const SIZES = [1_000, 10_000];
const RUNS = 5;

/** More small packets than the default log holds. */
const FULL_LOG = 70_000;

/** So many small packets that the default log just holds them. */
const NEARLY_FULL_LOG = 60_000;

export interface OperationsResult {
  readonly sizes: { readonly clients: number; readonly costs: Costs }[];
}

export const operations: Bench<OperationsResult> = {
  summary: 'CPU of each operation of the socket.io adapter, with many clients and a full recovery log',

  async run({ isQuick, progress, args }) {
    const sizes: OperationsResult['sizes'] = [];
    const only = countOption(args, '--clients');
    const scenarios = choicesOption(args, '--only', Object.keys(SCENARIOS));
    for (const clients of only ? [only] : SIZES) {
      const runs: Costs[] = [];
      while (runs.length < (countOption(args, '--runs') ?? (isQuick ? 1 : RUNS))) {
        const costs: Costs = {};
        for (const name of scenarios) {
          progress(`${clients} clients, ${name}`);
          await SCENARIOS[name]!(
            new Meter(new Stage(), costs),
            Array.from({ length: clients }, () => new Client()),
          );
        }
        runs.push(costs);
      }
      sizes.push({ clients, costs: medians(runs) });
    }
    return { sizes };
  },

  table: ({ sizes }) =>
    sizes
      .map(({ clients, costs }) =>
        textTable(
          [`${clients} clients`, 'calls', 'ms per call', 'slowest, ms', 'kB per call'],
          Object.entries(costs).map(([name, { calls, totalMs, slowestMs, bytes }]) => [
            name,
            String(calls),
            (totalMs / calls).toFixed(3),
            slowestMs.toFixed(1),
            (bytes / calls / 1_000).toFixed(1),
          ]),
        ),
      )
      .join('\n'),
};

const SCENARIOS: Record<string, (meter: Meter, clients: Client[]) => Promise<void>> = {
  async connected(meter, clients) {
    const home = await meter.stage.addInstance();
    const { io: other } = await meter.stage.addInstance();
    const { io } = home;
    await fillLog(meter, undefined, home);
    await meter.connect('connect', clients, home);
    await measureWholeRooms(meter, '', home);
    const sidOf = (i: number): string => clients[i % clients.length]!.sid;
    await meter.measure('emit to one client', FULL_LOG, i => io.to(sidOf(i)).emit('news', i));
    await meter.measure('emit 50 kB to an empty room', 1_000, () => {
      io.to('empty').emit('news', 'x'.repeat(50_000));
      // Keeps the rate at 400 Mbit/s.
      meter.stage.network.advance(1);
    });
    await meter.measure('socketsJoin() of one client', 1_000, i => io.in(sidOf(i)).socketsJoin('one'));
    await meter.measure('socketsLeave() of one client', 1_000, i => io.in(sidOf(i)).socketsLeave('one'));
    await meter.measure('serverSideEmit()', 1_000, i => other.serverSideEmit('news', i));
    await meter.measureAnswer('fetchSockets() of one client', () => other.in(sidOf(0)).fetchSockets());
    await meter.measureAnswer('fetchSockets() of all', () => other.fetchSockets());
    await meter.measureAnswer('allRooms()', () => (other.sockets.adapter as GwyhAdapter).allRooms());
    await meter.measure('emit with acknowledgements', 5, () => other.timeout(1_000).emit('ask', () => undefined));
    await meter.measure('disconnectSockets() of all', 1, () => io.disconnectSockets());
  },

  async builtIn(meter, clients) {
    const home = await meter.stage.addInstance(true);
    await meter.connect('built-in adapter: connect', clients, home);
    await measureWholeRooms(meter, 'built-in adapter: ', home);
    await meter.measure('built-in adapter: disconnectSockets() of all', 1, () => home.io.disconnectSockets());
  },

  async departed(meter, clients) {
    const home = await meter.stage.addInstance();
    const other = await meter.stage.addInstance();
    const { io } = home;
    await meter.connect(undefined, clients, home);
    await meter.disconnect('disconnect', clients);
    await fillLog(meter, 'departed: emit that excepts all', home);
    await meter.measure('departed: socketsJoin() of nobody', 1_000, () => io.in('empty').socketsJoin('one'));
    await meter.measure('departed: a second without calls', 10, () => meter.stage.network.advance(1_000));
    await meter.recover('return to the same instance', clients, home);
    await meter.disconnect(undefined, clients);
    await fillLog(meter, undefined, home);
    await missEvents(meter, home);
    await meter.recover('return to another instance, 30 kB missed', clients, other);
    await meter.disconnect(undefined, clients);
    await missEvents(meter, other);
    await meter.recover('return to a new instance, 30 kB missed', clients, await meter.stage.addInstance());
  },

  async failed(meter, clients) {
    const home = await meter.stage.addInstance();
    await meter.connect(undefined, clients, home);
    await meter.disconnect(undefined, clients);
    await meter.measure('departed: emit to all', FULL_LOG, i => home.io.to('all').emit('news', i));
    await meter.measure('departed: socketsLeave() of one client', 100, i =>
      home.io.in(clients[i]!.sid).socketsLeave('all'),
    );
    await meter.connect('return after the log has overflowed', clients, home);
    await meter.measure('departed: socketsLeave() of all', 1, () => home.io.in('all').socketsLeave('empty'));
    await meter.measure('departed: a second, until all has expired', 3_600, () => meter.stage.network.advance(1_000));
  },

  async handover(meter, clients) {
    const home = await meter.stage.addInstance();
    const other = await meter.stage.addInstance();
    await meter.connect(undefined, clients, home);
    await meter.disconnect(undefined, clients);
    await fillLog(meter, undefined, home);
    await missEvents(meter, home);
    await meter.measure('hand over at shutdown, and take over', 1, () => home.io.close());
    await meter.recover('return after a handover, 30 kB missed', clients, other);
  },

  async longHandover(meter, clients) {
    const home = await meter.stage.addInstance();
    await meter.stage.addInstance();
    await meter.connect(undefined, clients, home);
    await meter.disconnect(undefined, clients);
    await meter.measure(undefined, NEARLY_FULL_LOG, i => home.io.to('all').emit('news', i));
    await meter.measure('hand over a full log of missed events', 1, () => home.io.close(), undefined, 0);
    await meter.measure('take over a full log of missed events', 1, () => undefined);
  },
};

async function measureWholeRooms(meter: Meter, prefix: string, { io }: Instance): Promise<void> {
  await meter.measure(`${prefix}emit to all`, 20, i => io.emit('news', i));
  await meter.measure(`${prefix}emit that excepts all`, 500, i => io.except('muted').emit('news', i));
  await meter.measure(`${prefix}socketsJoin() of all`, 5, i => io.socketsJoin(`room ${i}`));
  await meter.measure(`${prefix}socketsLeave() of all`, 5, i => io.socketsLeave(`room ${i}`));
}

function missEvents(meter: Meter, { io }: Instance): Promise<void> {
  return meter.measure(undefined, 10, () => io.to('all').emit('news', 'x'.repeat(3_000)));
}

/** Fills the log with packets that except the clients, in turn by two of their rooms. */
function fillLog(meter: Meter, name: string | undefined, { io }: Instance): Promise<void> {
  return meter.measure(name, FULL_LOG, i => io.except(i % 2 === 0 ? 'muted' : 'quiet').emit('tick', i));
}
