import type { ChartPoint } from '../snapshot.js';
import { fillFrom, setText, syncChildren } from './elements.js';

type Values<Field extends string> = Readonly<Partial<Record<Field, number>>>;
type Points<Field extends string> = readonly (ChartPoint & Values<NoInfer<Field>>)[];

interface Curve<Field extends string> {
  readonly field: Field;
  /** Follows the current value. */
  readonly label?: string;
}

export interface Chart<Field extends string> extends Curve<Field> {
  readonly compared?: Curve<Field>;
  readonly title: string;
  readonly format: (value: number | undefined) => string;
}

/** One child for each chart, with its current and its largest value. */
export function drawCharts<Field extends string>(
  parent: Element,
  charts: readonly Chart<Field>[],
  history: Points<Field>,
  current: Values<NoInfer<Field>>,
): void {
  syncChildren(parent, 'figure', Object.keys(charts)).forEach((figure, i) => {
    const { field, compared, title, format } = charts[i];
    fillFrom('chart', figure);
    figure.dataset.chart = field;
    const [caption, svg] = figure.children;
    const max = drawChart(svg, history, field, compared?.field);
    const describe = (curve: Curve<Field>): string => `${format(current[curve.field])} ${curve.label ?? ''}`.trim();
    const texts = [title, compared ? describe(compared) : '', describe(charts[i]), max ? `max ${format(max)}` : ''];
    texts.forEach((text, k) => setText(caption.children[k], text));
  });
}

/** Draws into a 100 by 100 image, from zero to the largest value, which it returns. `compared` is a second curve. */
export function drawChart<Field extends string>(
  svg: Element,
  history: Points<Field>,
  field: Field,
  compared?: Field,
): number | undefined {
  const fields = compared === undefined ? [field] : [field, compared];
  const values = fields.flatMap(each => history.flatMap((point): number | [] => point[each] ?? []));
  const max = Math.max(...values);
  const runs = runsOf(history, field, max);
  const [area, curve, second] = svg.children;
  curve.setAttribute('d', curveOf(runs));
  area.setAttribute('d', runs.map(run => `M${run.join('L')}V100H${run[0].split(' ')[0]}z`).join(''));
  second?.setAttribute('d', compared === undefined ? '' : curveOf(runsOf(history, compared, max)));
  return values.length > 0 ? max : undefined;
}

/** The coordinates of each stretch without a gap. */
function runsOf<Field extends string>(history: Points<Field>, field: Field, max: number): string[][] {
  const runs: string[][] = [];
  for (const { x, isAfterGap, [field]: value } of history) {
    if (value === undefined) continue;
    if (runs.length === 0 || isAfterGap) runs.push([]);
    runs.at(-1)!.push(`${(100 * x).toFixed(1)} ${(97 - (85 * value) / (max || 1)).toFixed(1)}`);
  }
  return runs;
}

function curveOf(runs: readonly string[][]): string {
  return runs.map(run => `M${run.join('L')}h0`).join('');
}
