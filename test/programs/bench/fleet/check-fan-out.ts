/** `test:system -- fan-out`: 24 Nest processes must fan out again after a shortage of CPU, a rolling deploy and loss. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { FLOOD_REASONS } from '../../../../lib/engine/index.js';
import type { Host } from '../hosts.js';
import { pause, runWithChildren } from '../processes.js';
import { withSharedHost } from '../shared-host.js';
import { passWindow, Replicas } from './replicas.js';
import { LOW_RATE } from './result.js';
import { confineToOneCore, whileCoreIsBusy } from './shortage.js';

const OPTIONS = {
  /** Some of `shortage`, `deploy` and `loss`. */
  only: { type: 'string', default: 'deploy,loss,shortage' },
  loops: { type: 'string', default: '100' },
  /** How long the shortage and the loss last. */
  seconds: { type: 'string', default: '60' },
  /** The `index.js` of a build that goes through the shortage too. */
  release: { type: 'string' },
} as const;

const REPLICAS = 24;
const REPLACED_AT_ONCE = 4;
const MAX_DATAGRAMS = 1.5;
const MAX_RETURN_SECONDS = 90;
const WINDOW_SECONDS = 5;

/** A fleet has recovered after the last second with a slower p99, or with an event that is still missing. */
const RECOVERED_MS = 250;
const WATCHED_SECONDS = 25;

const { values } = parseArgs({ options: OPTIONS });
const tell = (line: string): void => void process.stdout.write(`${line}\n`);

/** Also says how many replicas flood, and why. */
async function measureDatagrams(replicas: Replicas, seconds: number): Promise<[datagrams: number, text: string]> {
  const before = await replicas.total('datagramsReceived');
  const window = await passWindow(seconds);
  const received = (await replicas.total('datagramsReceived')) - before;
  const datagrams = received / (await replicas.outcomeOf(window)).sent / (REPLICAS - 1);
  let text = `${datagrams.toFixed(2)} datagrams for a delivery`;
  for (const reason of FLOOD_REASONS) {
    const count = await replicas.total(`flooding.${reason}`);
    if (count > 0) text += `, ${count} flood (${reason})`;
  }
  return [datagrams, text];
}

async function awaitFanOut(replicas: Replicas, title: string, since = performance.now()): Promise<void> {
  for (;;) {
    const [datagrams, text] = await measureDatagrams(replicas, WINDOW_SECONDS);
    const seconds = (performance.now() - since) / 1_000;
    tell(`${seconds.toFixed(0)} s after ${title}: ${text}`);
    if (datagrams < MAX_DATAGRAMS) return;
    assert.ok(seconds < MAX_RETURN_SECONDS, `The fleet still floods after ${title}.`);
  }
}

async function deploy(replicas: Replicas): Promise<void> {
  for (let first = 0; first < REPLICAS; first += REPLACED_AT_ONCE) {
    await Promise.all(Array.from({ length: REPLACED_AT_ONCE }, (_, i) => replicas.replace(first + i)));
    await replicas.emit(LOW_RATE);
  }
}

async function loseDatagrams(replicas: Replicas, { prefix: [command, ...args] }: Host): Promise<void> {
  const nft = (rules: string): unknown => execFileSync(command!, [...args, 'nft', rules]);
  nft('table ip loss { chain input { type filter hook input priority 0; numgen random mod 10 == 0 drop; }; }');
  const [, text] = await measureDatagrams(replicas, Number(values.seconds));
  nft('delete table ip loss');
  tell(`With 10 % loss: ${text}`);
}

/** Returns when the shortage has ended, and how many seconds the fleet then took to recover. */
async function starve(replicas: Replicas, name: string): Promise<[endedAt: number, recoverySeconds: number]> {
  confineToOneCore(replicas.pids);
  const before = await replicas.total('datagramsReceived');
  const shortage = await whileCoreIsBusy(Number(values.loops), () => passWindow(Number(values.seconds)));
  const endedAt = performance.now();
  const received = (await replicas.total('datagramsReceived')) - before;
  await pause(1_000 * (WATCHED_SECONDS + 1));
  let seconds = WATCHED_SECONDS;
  for (; seconds > 0; seconds--) {
    const toUs = shortage.toUs + 1e6 * seconds;
    const { lost, p99Ms } = await replicas.outcomeOf({ fromUs: toUs - 1e6, toUs });
    if (lost > 0 || p99Ms > RECOVERED_MS) break;
  }
  const { sent, lost, p50Ms, p99Ms } = await replicas.outcomeOf(shortage);
  const datagrams = (received / sent / (REPLICAS - 1)).toFixed(2);
  const figures = `${datagrams} datagrams, median ${p50Ms.toFixed(0)} ms, p99 ${p99Ms.toFixed(0)} ms, ${lost} lost`;
  tell(`${name} in the shortage: ${figures}. Recovered after ${seconds} s.`);
  return [endedAt, seconds];
}

async function starveRelease(host: Host): Promise<number> {
  const replicas = await Replicas.start('release', REPLICAS, host, values.release);
  await replicas.emit(LOW_RATE);
  await pause(15_000);
  const [, seconds] = await starve(replicas, 'The other build');
  await replicas.end();
  return seconds;
}

await runWithChildren(() =>
  withSharedHost(async host => {
    const faults = values.only.split(',');
    const maxRecoverySeconds = values.release === undefined ? WATCHED_SECONDS - 1 : await starveRelease(host);
    const replicas = await Replicas.start('gwyh', REPLICAS, host);
    await replicas.emit(LOW_RATE);
    await awaitFanOut(replicas, 'the start');
    if (faults.includes('deploy')) {
      await deploy(replicas);
      await awaitFanOut(replicas, 'the deploy');
    }
    if (faults.includes('loss')) {
      await loseDatagrams(replicas, host);
      await awaitFanOut(replicas, 'the loss');
    }
    if (faults.includes('shortage')) {
      const [endedAt, seconds] = await starve(replicas, 'This build');
      await awaitFanOut(replicas, 'the shortage', endedAt);
      assert.ok(seconds <= maxRecoverySeconds, 'The fleet has recovered too slowly from the shortage.');
    }
    await replicas.end();
    return 0;
  }),
);
