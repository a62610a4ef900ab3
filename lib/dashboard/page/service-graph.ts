import type { ChartedCache, ChartedService, FlowView } from '../snapshot.js';
import { drawChart } from './chart.js';
import { byId, fillFrom, setChildren, setText, setTitle, syncChildren } from './elements.js';
import { formatCache, formatTraffic, plural, shorten } from './format.js';
import { BOX, type GraphLayout, LABEL, layOutGraph, type Size } from './graph-layout.js';
import type { Point } from './layout.js';
import { drawProblems } from './problems.js';

/** Below the minimum, text is too small, and the graph scrolls instead. */
const MIN_SCALE = 0.7;
const MAX_SCALE = 1.25;
const PADDING = 32;

/** With more arrows than this, only the failing ones and those of the selected service are drawn. */
const MAX_FLOWS = 40;

const keyOf = ({ from, to, kind }: FlowView): string => JSON.stringify([from, to, kind]);

// A marker does not inherit the colour of its arrow, so each kind needs its own.
for (const kind of ['request', 'event', 'failing']) {
  const head = byId('heads').appendChild(byId('heads').children[0].cloneNode(true) as Element);
  head.id = `${kind}-head`;
  head.classList.add(kind);
}

export function drawGraph(
  sorted: readonly ChartedService[],
  allFlows: readonly FlowView[],
  caches: readonly ChartedCache[],
  selected: string | undefined,
): void {
  // Not in the order of their problems, which would move the boxes.
  const services = sorted.toSorted((a, b) => a.name.localeCompare(b.name));
  const names = services.map(({ name }) => name);
  const isChosen = ({ from, to }: FlowView): boolean => from === selected || to === selected;
  const flows = allFlows
    .filter(flow => allFlows.length <= MAX_FLOWS || flow.isFailing || isChosen(flow))
    .sort((a, b) => keyOf(a).localeCompare(keyOf(b)));
  const boxes = syncChildren(byId('boxes'), 'button', names);
  boxes.forEach((box, i) => {
    drawBox(
      box,
      services[i],
      caches.filter(({ service }) => service === names[i]),
    );
    box.setAttribute('aria-pressed', String(names[i] === selected));
    Object.assign(box.style, { width: `${BOX.width}px`, height: 'auto' });
  });
  // A box grows with its problems.
  const sizes = boxes.map(box => ({ ...BOX, height: Math.max(BOX.height, box.offsetHeight) }));
  const layout = fitLayout(names, sizes, flows);
  boxes.forEach((box, i) => place(box, layout.boxes[i], sizes[i]));
  const keys = flows.map(keyOf);
  const arrows = syncChildren(byId('arrows'), 'path', keys);
  syncChildren(byId('flows'), 'p', keys).forEach((label, i) => {
    const { from, to, kind, patterns, figures, isFailing } = flows[i];
    const classes = `${kind} ${isFailing ? 'failing' : ''} ${figures.perSecond === 0 ? 'idle' : ''}`;
    arrows[i].setAttribute('class', classes);
    arrows[i].setAttribute('d', layout.edges[i].path);
    arrows[i].style.strokeWidth = `${Math.min(4, 1.25 + 0.6 * Math.log10(1 + figures.perSecond))}px`;
    label.className = classes;
    setTitle(label, `${from} → ${to}: ${patterns.join(', ')}`);
    place(label, layout.edges[i].label, LABEL);
    const subject = patterns.length === 1 ? shorten(patterns[0], 17) : plural(patterns.length, 'pattern');
    setChildren(label, 'span', [subject, ...formatTraffic(figures)]);
  });
}

/** Uses the direction in which the graph can be drawn larger. */
function fitLayout(names: readonly string[], sizes: readonly Size[], flows: readonly FlowView[]): GraphLayout {
  if (names.length === 0) return { width: 0, height: 0, boxes: [], edges: [] };
  const { offsetWidth, offsetHeight } = byId('graph');
  const edges = flows.map(({ from, to }) => [names.indexOf(from), names.indexOf(to)] as const);
  const fitOf = ({ width, height }: Size): number =>
    Math.min(MAX_SCALE, (offsetWidth - PADDING) / width, (offsetHeight - PADDING) / height);
  const [layout] = [false, true]
    .map(isVertical => layOutGraph(sizes, edges, isVertical))
    .sort((a, b) => fitOf(b) - fitOf(a));
  const scale = Math.max(MIN_SCALE, fitOf(layout));
  Object.assign(byId('frame').style, { width: `${scale * layout.width}px`, height: `${scale * layout.height}px` });
  byId('canvas').style.transform = `scale(${scale})`;
  return layout;
}

function drawBox(box: HTMLElement, service: ChartedService, caches: readonly ChartedCache[]): void {
  const { name, healthy, replicas, problems, side, history } = service;
  fillFrom('box', box);
  const [title, health, traffic, cache, problem, chart] = box.children;
  const figures = service[side];
  setText(title, shorten(name, 17));
  setText(health, `${healthy} of ${replicas.length} healthy`);
  setText(traffic, figures ? `${side === 'sent' ? 'out' : 'in'} ${formatTraffic(figures)[0]}` : 'no figures');
  setChildren(cache, 'span', caches.map(formatCache));
  drawProblems(problem, 'span', problems);
  drawChart(chart, history, 'perSecond');
  box.dataset.level = problems[0]?.level ?? 'ok';
  setTitle(box, [name, ...problems.map(({ text }) => text)].join('\n'));
}

function place({ style }: HTMLElement, { x, y }: Point, { width, height }: Size): void {
  const box = { left: x - width / 2, top: y - height / 2, width, height };
  for (const [property, pixels] of Object.entries(box)) style.setProperty(property, `${pixels}px`);
}
