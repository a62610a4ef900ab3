import { drawPlan } from './generated/draw-plan.js';
import type { Plan } from './generated/plan.js';
import { KEPT_PLANS } from './kept-plans.js';

/** A plan that was drawn or kept, with what it takes to run and report it. */
export interface PlannedScenario {
  readonly name: string;
  readonly plan: Plan;
  readonly firstSeed: number;
  /** The arguments that select only this scenario. */
  readonly selector: string;
  /** Why the plan is kept. */
  readonly reason?: string;
}

export function drawScenario(number: number): PlannedScenario {
  return {
    name: String(number),
    plan: drawPlan(number),
    firstSeed: 100 * number,
    selector: `--generate 1 --seed ${number}`,
  };
}

export function keptScenario(name: string): PlannedScenario {
  return { ...KEPT_PLANS[name]!, name, firstSeed: 1, selector: `--kept --only ${name}` };
}
