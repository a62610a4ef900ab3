/** `test:system -- shortage`: Nest processes share one core with busy loops for a minute, and must then recover. */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { pause, runWithChildren } from '../processes.js';
import { withSharedHost } from '../shared-host.js';
import { passWindow, Replicas, SEED_PORT, startNodes } from './replicas.js';
import { confineToOneCore, whileCoreIsBusy } from './shortage.js';

const OPTIONS = {
  replicas: { type: 'string', default: '32' },
  bystanders: { type: 'string', default: '34' },
  loops: { type: 'string', default: '40' },
  /** Events a second, of all replicas together. */
  rate: { type: 'string', default: '10' },
  /** Seconds of events before the shortage. Without bystanders, the replicas need them to begin sending directly. */
  'warm-up': { type: 'string', default: '0' },
} as const;

await runWithChildren(() =>
  withSharedHost(async host => {
    const { values } = parseArgs({ options: OPTIONS });
    const replicas = await Replicas.start('gwyh', Number(values.replicas), host);
    const count = Number(values.bystanders);
    const others = {
      firstPort: SEED_PORT + replicas.count,
      count,
      clusterSize: replicas.count + count,
      listens: false,
    };
    const [bystanders] = await startNodes(host, others);
    confineToOneCore(replicas.pids);
    await pause(10_000);

    await replicas.emit(Number(values.rate));
    await pause(1_000 * Number(values['warm-up']));
    const windows = new Map([['In the shortage', await whileCoreIsBusy(Number(values.loops), () => passWindow(60))]]);
    for (const seconds of [0, 20, 40]) windows.set(`From ${seconds} s after it`, await passWindow(20));
    const last = await passWindow(15);
    windows.set('From a minute after it', last);
    await pause(5_000);

    for (const [title, window] of windows) {
      const { sent, lost, missed, p50Ms, p99Ms } = await replicas.outcomeOf(window);
      process.stdout.write(
        `${title}: ${sent} events, ${lost} deliveries missing, ${missed} "missed" since, median ${p50Ms.toFixed(0)} ms, p99 ${p99Ms.toFixed(0)} ms\n`,
      );
    }
    const { sent, lost, p50Ms } = await replicas.outcomeOf(last);
    await Promise.all([replicas.end(), bystanders.end()]);
    assert.ok(sent > 0 && lost === 0 && p50Ms < 1_000, 'The replicas have not recovered a minute after the shortage.');
    return 0;
  }),
);
