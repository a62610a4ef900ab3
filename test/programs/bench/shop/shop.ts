import { UsageError } from '../../../support/processes/program.js';
import { startPostgres } from '../../../system/orm/postgres.mjs';
import type { Bench } from '../bench.js';
import { choicesOption, countOption, listOption } from '../list-option.js';
import { missingBroker } from '../transports/broker.js';
import { postgresVersion } from './database.js';
import { Deployment } from './deployment.js';
import { Measurement } from './measurement.js';
import type { ShopResult, ShopRun } from './result.js';
import { shopTable } from './shop-table.js';
import { judge } from './targets.js';
import { CONTENDERS, planTurn } from './workload.js';

/**
 * The settling turns are not measured. They outlast the warm-up's `commitLagMs`, and the full garbage collection that every
 * Node.js process runs about 100 s after its start.
 */
export const SHOP_DEFAULTS = { runs: 5, warmUpSeconds: 85, settlingTurns: 2, turns: 4 };
const QUICK = { runs: 1, warmUpSeconds: 2, settlingTurns: 0, turns: 1 };

const WARM_UP_CLIENTS = 6;

export const shop: Bench<ShopResult> = {
  summary: 'an HTTP request to cached Nest replicas on PostgreSQL, beside cache-manager and lru-cache',

  async run({ isQuick, progress, args }) {
    const defaults = isQuick ? QUICK : SHOP_DEFAULTS;
    const runCount = countOption(args, '--runs') ?? defaults.runs;
    const warmUpSeconds = countOption(args, '--warm-up') ?? defaults.warmUpSeconds;
    const deployments = choicesOption(args, '--only', CONTENDERS)
      // Nobody would run `idle`, so it stays out of the published table.
      .filter(contender => contender !== 'idle' || listOption(args, '--only') !== undefined)
      .map(contender => new Deployment(contender));
    if (missingBroker('redis') !== undefined) {
      throw new UsageError('The shop benchmark needs redis-server (Debian: apt-get install redis-server).');
    }
    const postgres = await startPostgres();
    try {
      await Promise.all(deployments.map(deployment => deployment.start(postgres.host)));
      progress('warm-up');
      await warmUp(deployments, warmUpSeconds);
      await takeTurns(deployments, defaults.settlingTurns);
      const runs: ShopRun[] = [];
      while (runs.length < runCount) {
        progress(`run ${runs.length + 1} of ${runCount}`);
        const measurements = await takeTurns(deployments, defaults.turns);
        runs.push(Object.fromEntries(measurements.map(each => [each.deployment.contender, each.figures()])));
      }
      const versions = {
        postgres: await postgresVersion(postgres.host),
        redis: deployments.find(({ redis }) => redis !== undefined)?.redis?.version,
      };
      return { warmUpSeconds, turns: defaults.turns, versions, runs };
    } finally {
      await Promise.all(deployments.map(deployment => deployment.end()));
      await postgres.stop();
    }
  },

  table: shopTable,
  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

/** Sends all contenders the same requests at full speed. At the measured rate, the compiler would be busy for many minutes. */
async function warmUp(deployments: readonly Deployment[], seconds: number): Promise<void> {
  const endsAt = performance.now() + seconds * 1_000;
  async function runClient(): Promise<void> {
    for (;;) {
      for (const request of planTurn()) {
        if (performance.now() >= endsAt) return;
        await Promise.all(deployments.map(deployment => deployment.send(request)));
      }
    }
  }
  await Promise.all(Array.from({ length: WARM_UP_CLIENTS }, runClient));
}

async function takeTurns(deployments: readonly Deployment[], turns: number): Promise<Measurement[]> {
  const measurements = deployments.map(deployment => new Measurement(deployment));
  for (let turn = 0; turn < turns; turn++) {
    const plan = planTurn();
    for (const measurement of measurements) await measurement.takeTurn(plan);
  }
  return measurements;
}
