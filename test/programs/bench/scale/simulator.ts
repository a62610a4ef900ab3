/** The process that runs the simulations. */
import { serveQuestions } from '../processes.js';
import { measureChanges } from './changes.js';
import { measureConfirmation } from './confirm.js';

export interface SimulatorQuestion {
  readonly part: 'changes' | 'confirm';
  readonly size: number;
  readonly seed: number;
}

serveQuestions<SimulatorQuestion>(null, ({ part, size, seed }) =>
  part === 'changes' ? measureChanges(size, seed) : measureConfirmation(size),
);
