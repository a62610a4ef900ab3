import { answersOf, type LoadRow, type OverloadResult } from '../../bench/overload/result.js';
import { CAPACITY, TRANSPORT_TITLES, type TransportName, TRANSPORTS } from '../../bench/overload/workload.js';
import { median } from '../../bench/statistics.js';
import { mergeRows } from '../saved-runs.js';
import { numberText } from '../text.js';

export const PLOT_FILE = 'overload.svg';
export const PLOT_TITLE = 'Answers a second within the timeout, against the offered load, on gwyh and on NATS';

/** Narrow, so that its text stays readable on a phone. */
const WIDTH = 420;
const HEIGHT = 320;
const AREA = { left: 52, right: 396, top: 72, bottom: 256 };
const TICKS = 3;

/** The plot has its own background, because a page's theme can differ from the system's. */
const STYLE = `
svg { --paper: #fff; --ink: #1f2328; --grid: #d1d9e0; --gwyh: #0969da; --nats: #bc4c00; }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0d1117; --ink: #e6edf3; --grid: #3d444d; --gwyh: #58a6ff; --nats: #f0883e; }
}
text { font: 15px system-ui, sans-serif; fill: var(--ink); }
.paper { fill: var(--paper); }
.grid { stroke: var(--grid); }
.capacity { stroke: var(--ink); stroke-dasharray: 2 4; }
.gwyh { fill: var(--gwyh); stroke: var(--gwyh); }
.nats { fill: var(--nats); stroke: var(--nats); }
polyline { fill: none; stroke-width: 2.5; }
.nats polyline { stroke-dasharray: 7 4; }
`;

type Point = readonly [x: number, y: number];

/** An SVG image of the median answers a second at each load. */
export function overloadPlot(results: readonly OverloadResult[]): string {
  const rows = mergeRows(results.flatMap(result => result.rows)).toSorted((a, b) => a.load - b.load);
  const { left, right, top, bottom } = AREA;
  const xOf = (load: number) => Math.round(left + ((right - left) * load) / rows.at(-1)!.load);
  const yOf = (answers: number) => Math.round(bottom - ((bottom - top) * answers) / CAPACITY);
  const pointOf = (row: LoadRow, transport: TransportName): Point => [
    xOf(row.load),
    yOf(median(answersOf(row, transport))),
  ];
  const levels = Array.from({ length: TICKS + 1 }, (_, i) => (CAPACITY * i) / TICKS);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img">`,
    `<title>${PLOT_TITLE}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="paper" width="${WIDTH}" height="${HEIGHT}" rx="6"/>`,
    text([14, 26], 'start', 'Answers a second within the timeout'),
    ...levels.flatMap(level => [
      `<path class="${level === CAPACITY ? 'capacity' : 'grid'}" d="M${left} ${yOf(level)}H${right}"/>`,
      text([left - 8, yOf(level) + 5], 'end', numberText(level)),
    ]),
    text([right, top - 10], 'end', 'capacity'),
    ...rows.map(({ load }) => text([xOf(load), bottom + 24], 'middle', `${numberText(load)}×`)),
    text([(left + right) / 2, bottom + 50], 'middle', 'Offered load, as a multiple of the capacity'),
    ...TRANSPORTS.flatMap((transport, i) => {
      const points = rows.map(row => pointOf(row, transport));
      return [series(transport, points), legend(transport, [left + 100 * i, 48])];
    }),
    '</svg>\n',
  ].join('\n');
}

function series(transport: TransportName, points: readonly Point[]): string {
  const markers = points.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3.5"/>`);
  return `<g class="${transport}"><polyline points="${points.join(' ')}"/>${markers.join('')}</g>`;
}

function legend(transport: TransportName, [x, y]: Point): string {
  const line = `<g class="${transport}"><polyline points="${x},${y} ${x + 29},${y}"/></g>`;
  return line + text([x + 36, y + 5], 'start', TRANSPORT_TITLES[transport]);
}

function text([x, y]: Point, anchor: 'start' | 'middle' | 'end', content: string): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${content}</text>`;
}
