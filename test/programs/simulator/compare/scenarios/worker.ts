/** Runs scenarios on one compiled `lib` folder, in a process of its own. A second folder is the release to mix in. */
import { pathToFileURL } from 'node:url';
import { loadLibrary } from '../../nodes/library.js';
import { PlanTrial } from '../generated/plan-trial.js';
import type { ScenarioId } from '../runner.js';
import { SCENARIOS } from './index.js';
import { measure, type Run } from './measure.js';

const [ownFolder, mixedFolder = ownFolder] = process.argv.slice(2);
const library = await loadLibrary(pathToFileURL(`${ownFolder}/`));
const mixedLibrary = await loadLibrary(pathToFileURL(`${mixedFolder}/`));

function run(id: ScenarioId, seed: number): Promise<Run> {
  if (typeof id !== 'string') return new PlanTrial(library, mixedLibrary, id, seed).run();
  const scenario = SCENARIOS.find(each => each.name === id)!;
  return measure(library, scenario, seed);
}

process.on('message', async ({ id, seed }: { id: ScenarioId; seed: number }) => {
  process.send!(await run(id, seed));
});
