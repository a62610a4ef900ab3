import { mkdtemp, rm } from 'node:fs/promises';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { STARTING_CATALOGUE } from '../products/starting-catalogue.js';
import type { Homie } from './homie.js';
import { Interruption, SignalReceived } from './interruption.js';
import { LiveMap } from './live-map.js';
import { Neighbourhood } from './neighbourhood.js';
import { changeProduct, type ChangeOutcome, countAgain } from './product-change.js';
import { changeLine, headLines, rosterLines } from './table.js';
import { doubtsOf, problemsOf, summarise } from './verdict.js';
import { waitUntil } from './wait-until.js';

/** Time for a reader to follow, between two changes of the endless run. */
const BETWEEN_CHANGES_MS = 1_000;

/** How long second copies of events are waited for before the verdict: that nothing comes can only be waited for. */
const LATE_COPIES_MS = 500;

/** A homie that dies breaks its connections a moment before its end is reported; that end is the better explanation. */
const HINDSIGHT_MS = 250;

/** How long a change is tried again while others change the same product. */
const RETRY_MS = 60_000;

/** Runs the demo and leaves nothing behind. Returns the exit code. */
export async function runDemo(run: 'once' | 'endlessly'): Promise<number> {
  const catalogueDirectory = await mkdtemp(join(tmpdir(), 'gwyh-demo-'));
  const interruption = new Interruption(() => neighbourhood.kill());
  // One round needs all six. The endless run is there to be disturbed, so it reports a failure and goes on.
  const onFailure = (error: Error): void => {
    if (run === 'once') interruption.because(error);
    else if (!interruption.signal.aborted) print(`  ${error.message}`);
  };
  const neighbourhood = new Neighbourhood(catalogueDirectory, interruption, onFailure);
  try {
    const homies = await openNeighbourhood(neighbourhood, run === 'once' ? undefined : onFailure);
    return run === 'once'
      ? await oneRound(homies, interruption)
      : await endlessRounds(neighbourhood, homies, interruption, onFailure);
  } catch (error) {
    await delay(HINDSIGHT_MS);
    return explainEnd(interruption.signal.reason ?? error, run);
  } finally {
    await neighbourhood.stop();
    await rm(catalogueDirectory, { recursive: true, force: true });
    interruption.dispose();
  }
}

/** @param onFailure gets the error if the homies do not find each other. Without it, this rejects. */
async function openNeighbourhood(neighbourhood: Neighbourhood, onFailure?: (error: Error) => void): Promise<Homie[]> {
  console.log('Starting six homies in three zones, one process each ...');
  const start = performance.now();
  const homies = await neighbourhood.start();
  print('', ...rosterLines(homies), '');
  await neighbourhood.ready(homies).then(() => {
    const seconds = ((performance.now() - start) / 1_000).toFixed(1);
    print(`Ready after ${seconds} s: each knows the ${homies.length - 1} others.`);
  }, onFailure);
  print(
    '',
    'Milliseconds from emit() in the process that changed a product to the handler in the others. All processes of one',
    'machine share the clock this is read from (process.hrtime, on Linux CLOCK_MONOTONIC).',
  );
  return homies;
}

/** Every homie changes a product once. */
async function oneRound(homies: readonly Homie[], { signal }: Interruption): Promise<number> {
  print('', ...headLines(homies));
  const outcomes: ChangeOutcome[] = [];
  for (const turn of homies.keys()) outcomes.push(await takeTurn(homies, turn, signal));
  await delay(LATE_COPIES_MS, undefined, { signal });
  const final = await Promise.all(outcomes.map(countAgain));
  const problems = [...final.flatMap(problemsOf), ...final.flatMap(doubtsOf)];
  print(
    '',
    ...summarise(final),
    ...problems.map(problem => `PROBLEM  ${problem}`),
    problems.length === 0 ? 'OK' : 'FAILED',
  );
  return problems.length === 0 ? 0 : 1;
}

async function endlessRounds(
  neighbourhood: Neighbourhood,
  homies: Homie[],
  { signal }: Interruption,
  onFailure: (error: Error) => void,
): Promise<number> {
  const map = new LiveMap(neighbourhood, homies, emitter => takeTurn(homies, homies.indexOf(emitter), signal));
  try {
    const url = await map.open();
    for (let turn = 0; ; turn++) {
      if (turn % (2 * homies.length) === 0) {
        const pages = `${homies[0]!.url} and ${homies.at(-1)!.url}`;
        print('', `Live map: ${url}`, `Live products: ${pages}`, '', ...headLines(homies));
      }
      await map
        .exclusively(async () => {
          if (homies[turn % homies.length]!.process.state !== 'running') return;
          print(...problemsOf(await takeTurn(homies, turn, signal)).map(problem => `  ${problem}`));
        })
        .catch(onFailure);
      await delay(BETWEEN_CHANGES_MS, undefined, { signal });
    }
  } finally {
    await map.close();
  }
}

async function takeTurn(homies: readonly Homie[], turn: number, signal: AbortSignal): Promise<ChangeOutcome> {
  const ids = [...STARTING_CATALOGUE.keys()];
  const round = Math.floor(turn / homies.length);
  const running = homies.filter(({ process }) => process.state === 'running');
  // Another product each round, so that everyone comes to change what others changed before.
  const id = ids[(turn + round) % ids.length]!;
  const emitter = homies[turn % homies.length]!;
  const outcome = await waitUntil(() => changeProduct(emitter, running, id, signal), RETRY_MS, signal);
  if (outcome === undefined) throw new Error(`Homie ${emitter.name} keeps refusing to change "${id}".`);
  print(changeLine(homies, outcome));
  return outcome;
}

function explainEnd(reason: Error, run: 'once' | 'endlessly'): number {
  if (!(reason instanceof SignalReceived)) {
    console.error(`\n${reason.message}\nFAILED`);
    return 1;
  }
  if (run === 'endlessly') {
    print('', 'Bye.');
    return 0;
  }
  console.error(`\n${reason.message}`);
  return 128 + constants.signals[reason.signalName];
}

function print(...lines: string[]): void {
  for (const line of lines) console.log(line);
}
