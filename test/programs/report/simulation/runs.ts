/** Events in a run of bare engines. */
export const BUSY_EVENTS = 100;

/** Regions in a run of `scale`. More would need more links, and so more time to form the cluster. */
export const SCALE_ZONES = 3;

/** Larger clusters of whole nodes start in waves, because starting at once takes hours. */
export const MAX_AT_ONCE = 1_000;
export const WAVE = 100;

export interface Run {
  /** `system` and `scale` run whole nodes, and `growth` bare engines. */
  readonly scenario: 'system' | 'scale' | 'growth';
  readonly nodes: number;
  readonly loss: number;
  readonly seed: number;
}

function runsOf(scenario: Run['scenario'], nodes: number, losses: number[], seeds = [1]): Run[] {
  return losses.flatMap(loss => seeds.map(seed => ({ scenario, nodes, loss, seed })));
}

export const RUNS: readonly Run[] = [
  ...runsOf('system', 10, [0, 0.02, 0.1], [1, 2, 3]),
  ...runsOf('system', 100, [0, 0.02, 0.1]),
  ...runsOf('system', 300, [0]),
  ...runsOf('system', 1_000, [0.02]),
  ...[200, 400, 1_000, 2_000].flatMap(nodes => runsOf('scale', nodes, [0])),
  ...runsOf('growth', 5_000, [0]),
];

/** As for `npm run simulate`. */
export function argumentsOf({ scenario, nodes, loss, seed }: Run): string {
  const cluster = `--nodes ${nodes} --loss ${loss} --seed ${seed}`;
  if (scenario === 'system') return `system ${cluster}`;
  const wave = nodes > MAX_AT_ONCE ? ` --wave ${WAVE}` : '';
  if (scenario === 'scale') return `system --scale --zones ${SCALE_ZONES} ${cluster}${wave}`;
  return `--scenario ${scenario} ${cluster} --warm-up ${BUSY_EVENTS} --messages ${BUSY_EVENTS}`;
}
