/** Runs scenarios on one compiled `lib` folder, in a process of its own. */
import { pathToFileURL } from 'node:url';
import { loadLibrary } from '../../nodes/library.js';
import { drawPlan } from '../generated/draw-plan.js';
import { PlanTrial } from '../generated/plan-trial.js';
import type { ScenarioId } from '../runner.js';
import { SCENARIOS } from './index.js';
import { measure, type Run } from './measure.js';

const library = await loadLibrary(pathToFileURL(`${process.argv[2]}/`));

function run(id: ScenarioId, seed: number): Promise<Run> {
  if (typeof id === 'number') return new PlanTrial(library, drawPlan(id), seed).run();
  const scenario = SCENARIOS.find(each => each.name === id)!;
  return measure(library, scenario, seed);
}

process.on('message', async ({ id, seed }: { id: ScenarioId; seed: number }) => {
  process.send!(await run(id, seed));
});
