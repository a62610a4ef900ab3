/** Runs one bench: see `--help`. */
import { parseArgs } from 'node:util';
import type { Bench } from './bench.js';
import { environment } from './environment.js';
import { runWithChildren } from './processes.js';
import { bare } from './bare/bare.js';
import { beside, BESIDE_RUNS } from './beside/beside.js';
import { faults } from './faults/faults.js';
import { ROWS } from './faults/rows.js';
import { fleet, FLEET_DEFAULTS } from './fleet/fleet.js';
import { guard } from './guard/guard.js';
import { invalidation, INVALIDATION_DEFAULTS } from './invalidation/invalidation.js';
import { overload } from './overload/overload.js';
import { PEAK_SECONDS } from './overload/workload.js';
import { path } from './path/path.js';
import { scale, SCALE_DEFAULTS } from './scale/scale.js';
import { shop, SHOP_DEFAULTS } from './shop/shop.js';
import { CONTENDERS as SHOP_CONTENDERS } from './shop/workload.js';
import { store } from './store/store.js';
import { throttler } from './throttler/throttler.js';
import { transports } from './transports/transports.js';

const BENCHES = {
  shop,
  invalidation,
  store,
  throttler,
  fleet,
  scale,
  transports,
  bare,
  beside,
  faults,
  overload,
  path,
  guard,
} as unknown as Record<string, Bench>;

const HELP = `Runs one benchmark on this machine.

  npm run bench -- transports
  npm run --silent bench -- transports --json --quick > transports.json

Benchmarks:
${Object.entries(BENCHES)
  .map(([name, { summary }]) => `  ${name.padEnd(14)}${summary}`)
  .join('\n')}

Options:
  --json                print JSON instead of a table; progress goes to stderr
  --quick               do a short run, too noisy to cite
  --loopback            transports, bare, beside: use 127.0.0.1 instead of network namespaces, which need root
  --checkout <folder>   beside: the other checkout
  --listeners <n,...>   transports: listener counts (default: 3,8)
  --events <kind>       transports: small, large (8 kB) or group (default: small)
  --only <name,...>     transports, bare: the transports to measure (default: all)
                        shop: ${SHOP_CONTENDERS.join(',')} (default: all)
                        invalidation: gwyh,redis,bentocache (default: all)
                        fleet: gwyh,redis,nats (default: all)
                        faults: ${ROWS.map(({ name }) => name).join(',')} (default: all)
  --parts <name,...>    invalidation: plain,delayed,hits,rows,sizes (default: all)
                        scale: changes,confirm,sockets (default: all)
  --runs <n>            faults, overload: give the median and range of this many runs (default: 1)
                        shop, invalidation, store, throttler, fleet: the same, with one warm-up for all runs (default: ${INVALIDATION_DEFAULTS.runs})
                        scale: the same, for the changes of members (default: ${SCALE_DEFAULTS.runs})
                        beside: the same, with new processes for each run (default: ${BESIDE_RUNS})
  --warm-up <seconds>   invalidation: the load before the measurement (default: ${INVALIDATION_DEFAULTS.warmUpSeconds})
                        shop: the same, at full speed (default: ${SHOP_DEFAULTS.warmUpSeconds})
                        fleet: the same, at the low rate (default: ${FLEET_DEFAULTS.warmUpSeconds})
  --seconds <seconds>   invalidation: the measurement (default: ${INVALIDATION_DEFAULTS.seconds})
                        overload: the length of a peak (default: ${PEAK_SECONDS})
  --verbose             faults, overload: print the applications' warnings
  --nodes <n,...>       fleet: the numbers of replicas (default: ${FLEET_DEFAULTS.sizes.join(',')})
                        scale: the simulated sizes (default: ${SCALE_DEFAULTS.sizes.join(',')})
  --instances <n>       scale: the size on real sockets (default: ${SCALE_DEFAULTS.instances})
  --garbage             guard: check allocation only, for machines whose speed varies
  --update              guard: rewrite the baseline for this Node.js version and processor
  --slow <name=percent> guard: slow an operation down, to test the guard
  --help
`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    strict: false,
    options: { json: { type: 'boolean' }, quick: { type: 'boolean' }, help: { type: 'boolean' } },
  });
  const [name = ''] = positionals;
  const bench = BENCHES[name];
  if (bench === undefined || values['help'] === true) {
    process.stdout.write(HELP);
    return values['help'] === true ? 0 : 2;
  }
  const isQuick = values['quick'] === true;
  const startedAt = performance.now();
  const result = await bench.run({
    isQuick,
    progress: text => process.stderr.write(`${((performance.now() - startedAt) / 1_000).toFixed(0)} s: ${text}\n`),
    args: process.argv.slice(2),
  });
  const where = environment();
  if (values['json'] === true)
    process.stdout.write(`${JSON.stringify({ bench: name, environment: where, isQuick, ...result })}\n`);
  else process.stdout.write(`${Object.values(where).join(', ')}\n\n${bench.table(result)}`);
  return bench.isFailed?.(result) === true ? 1 : 0;
}

await runWithChildren(main);
