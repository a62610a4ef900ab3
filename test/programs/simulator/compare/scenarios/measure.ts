import type { Library } from '../../nodes/library.js';
import type { Figures } from '../figures.js';
import type { Scenario } from './scenario.js';
import { Trial } from './trial.js';

export interface Run {
  readonly figures: Figures;
  readonly warnings: readonly string[];
}

/** Runs a row on one seed. A row with a disturbance also runs without it, to show whether the disturbance lasts. */
export async function measure(library: Library, scenario: Scenario, seed: number): Promise<Run> {
  const trial = new Trial(library, scenario, seed);
  const { offeredBytes, ...figures } = await trial.run();
  const { warnings } = trial.cluster;
  if (scenario.undisturbedLoad === undefined) return { figures, warnings };

  const undisturbed = await new Trial(library, { ...scenario, load: scenario.undisturbedLoad }, seed).run();
  const loadChange = 100 * Math.abs(offeredBytes! / undisturbed.offeredBytes! - 1);
  return { figures: { ...figures, loadChange }, warnings };
}
