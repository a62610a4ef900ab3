/** Events or crashes in one run. */
export const BUSY_EVENTS = 100;
export const QUIET_EVENTS = 10;
export const CRASHES = 10;

/** The options of each scenario. Invariant checks are left to the tests, because they take much of the time. */
const SCENARIOS = {
  growth: `--warm-up ${BUSY_EVENTS} --messages ${BUSY_EVENTS}`,
  quiet: `--messages ${QUIET_EVENTS}`,
  idle: '--check 0',
  detection: `--kills ${CRASHES} --check 0`,
  join: '--check 0',
};

export interface Run {
  readonly scenario: keyof typeof SCENARIOS;
  readonly nodes: number;
  readonly loss: number;
  readonly seed: number;
}

function runsOf(nodes: number, seeds: number[], losses: Partial<Record<Run['scenario'], number[]>>): Run[] {
  return Object.entries(losses).flatMap(([scenario, list]) =>
    list.flatMap(loss => seeds.map(seed => ({ scenario: scenario as Run['scenario'], nodes, loss, seed }))),
  );
}

const SMALL_CLUSTER = { growth: [0, 0.1, 0.3], quiet: [0, 0.1], idle: [0], detection: [0, 0.1], join: [0] };

/** About ten minutes on one core. The largest run is first, because it is the one that may run out of memory. */
export const RUNS: readonly Run[] = [
  ...runsOf(1_000, [1], { growth: [0] }),
  ...runsOf(10, [1, 2, 3], SMALL_CLUSTER),
  ...runsOf(100, [1, 2, 3], SMALL_CLUSTER),
];

/** As for `npm run simulate`. */
export function argumentsOf({ scenario, nodes, loss, seed }: Run): string {
  return `--scenario ${scenario} --nodes ${nodes} --loss ${loss} --seed ${seed} ${SCENARIOS[scenario]}`;
}
