import type { HistoryPoint } from '../snapshot.js';

/** Draws into the two paths of a 100 by 100 image, from zero to the largest value, which it returns. */
export function drawChart(
  svg: Element,
  history: readonly HistoryPoint[],
  field: 'perSecond' | 'errorRatio' | 'meanMs',
): number | undefined {
  const points = history.flatMap(({ x, isAfterGap, [field]: value }) =>
    value === undefined ? [] : { x, isAfterGap, value },
  );
  const max = Math.max(...points.map(({ value }) => value));
  const runs: string[][] = [];
  points.forEach(({ x, isAfterGap, value }, i) => {
    if (i === 0 || isAfterGap) runs.push([]);
    runs.at(-1)!.push(`${(100 * x).toFixed(1)} ${(97 - (85 * value) / (max || 1)).toFixed(1)}`);
  });
  const [area, curve] = svg.children;
  curve.setAttribute('d', runs.map(run => `M${run.join('L')}h0`).join(''));
  area.setAttribute('d', runs.map(run => `M${run.join('L')}V100H${run[0].split(' ')[0]}z`).join(''));
  return points.length > 0 ? max : undefined;
}
