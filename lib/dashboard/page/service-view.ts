import type { ChartedService, DeliveryView, Problem, Snapshot } from '../snapshot.js';
import { drawChart } from './chart.js';
import { byId, fillFrom, onRowSelected, setChildren, setText, syncChildren } from './elements.js';
import { formatMs, formatNumber, formatRatio, shorten } from './format.js';
import { drawGraph } from './service-graph.js';

const CHARTS = [
  ['perSecond', 'Per second', formatNumber],
  ['errorRatio', 'Errors', formatRatio],
  ['meanMs', 'Mean latency', formatMs],
] as const;

const VERBS = { handled: { event: 'handles', request: 'serves' }, sent: { event: 'emits', request: 'sends' } };

/** Who calls whom, and the replicas of one service. Until the user selects one, that is the one with the worst problem. */
export class ServicesView {
  private chosen: string | undefined;

  constructor(redraw: () => void) {
    const select = (name: string | undefined): void => {
      if (name === undefined || name === this.chosen) return;
      this.chosen = name;
      redraw();
    };
    onRowSelected(byId('services'), select);
    byId('boxes').addEventListener('click', ({ target }) => select((target as Element).closest('button')?.dataset.key));
  }

  draw({ services, flows, deliveries }: Snapshot): void {
    const selected = services.find(({ name }) => name === this.chosen) ?? services.at(0);
    drawGraph(services, flows, selected?.name);
    drawList(services, selected);
    setText(byId('service-name'), selected?.name ?? 'No services');
    drawProblems(selected?.problems ?? []);
    drawDeliveries(deliveries, selected?.name ?? '');
    drawCharts(selected);
    drawReplicas(selected);
    drawPatterns(selected);
  }
}

function drawList(services: readonly ChartedService[], selected: ChartedService | undefined): void {
  const names = services.map(({ name }) => name);
  syncChildren(byId('services'), 'tr', names).forEach((row, i) => {
    const { name, healthy, replicas, problems, handled, sent, side } = services[i];
    const rates = [handled, sent].map(figures => formatNumber(figures?.perSecond));
    const cells = [name, stateOf(problems), `${healthy} of ${replicas.length}`, ...rates];
    drawRow(row, [...cells, formatRatio(services[i][side]?.errorRatio)], problems[0]);
    row.tabIndex = services[i] === selected ? 0 : -1;
    row.setAttribute('aria-current', String(services[i] === selected));
  });
}

/** In full, because the list and the boxes cut them off. */
function drawProblems(problems: readonly Problem[]): void {
  const texts = problems.map(({ text }) => text);
  setChildren(byId('service-problems'), 'li', texts).forEach((item, i) => {
    item.dataset.level = problems[i].level;
  });
}

/** The events that the service emits or handles. */
function drawDeliveries(all: readonly DeliveryView[], name: string): void {
  const deliveries = all.filter(({ from, service, handledBy }) => [from, service, ...handledBy].includes(name));
  byId('delivery-table').hidden = deliveries.length === 0;
  syncChildren(byId('deliveries'), 'tr', Object.keys(deliveries)).forEach((row, i) => {
    const { from, pattern, service, queue, waiting, oldestMs, retrying, givenUp, unhandled } = deliveries[i];
    const to = [service, queue && `queue ${queue}`].filter(Boolean).join(', ') || 'nobody';
    const losses = Object.entries(givenUp).map(([reason, count]) => `${formatNumber(count)} given up (${reason})`);
    if (unhandled > 0) losses.push(`${formatNumber(unhandled)} unhandled`);
    const gauges = [formatNumber(waiting), formatMs(waiting > 0 ? oldestMs : undefined), formatNumber(retrying)];
    setChildren(row, 'td', [`${pattern}\n${from} → ${to}`, ...gauges, losses.join('\n') || '0']);
  });
}

function drawCharts(service: ChartedService | undefined): void {
  syncChildren(byId('charts'), 'figure', Object.keys(CHARTS)).forEach((figure, i) => {
    const [field, title, format] = CHARTS[i];
    fillFrom('chart', figure);
    const [caption, svg] = figure.children;
    const max = drawChart(svg, service?.history ?? [], field);
    const texts = [title, format(service?.[service.side]?.[field]), max ? `max ${format(max)}` : ''];
    texts.forEach((text, k) => setText(caption.children[k], text));
  });
}

function drawReplicas(service: ChartedService | undefined): void {
  const { replicas = [], side = 'handled' } = service ?? {};
  const slowestMs = Math.max(...replicas.map(replica => replica[side]?.meanMs ?? 0));
  const ids = replicas.map(({ id }) => id);
  syncChildren(byId('replicas'), 'tr', ids).forEach((row, i) => {
    const { id, name, zone, version, problem, [side]: figures } = replicas[i];
    const numbers = [formatNumber(figures?.perSecond), formatRatio(figures?.errorRatio), formatNumber(figures?.open)];
    const cells = drawRow(row, [name, problem?.text ?? 'ok', ...numbers, formatMs(figures?.meanMs)], problem);
    cells[0].title = [name, zone, version ?? [], id].flat().join('\n');
    cells[5].style.setProperty('--bar', `${(100 * (figures?.meanMs ?? 0)) / (slowestMs || 1)}%`);
  });
}

function drawPatterns(service: ChartedService | undefined): void {
  const { patterns = [] } = service ?? {};
  syncChildren(byId('patterns'), 'tr', Object.keys(patterns)).forEach((row, i) => {
    const { kind, direction, pattern, queue, figures } = patterns[i];
    const name = queue === undefined ? pattern : `${pattern} (queue ${queue})`;
    const numbers = [
      formatNumber(figures?.perSecond),
      formatRatio(figures?.errorRatio),
      formatNumber(figures?.backlog),
    ];
    const times = [figures?.meanMs, figures?.p99Ms].map(formatMs);
    setChildren(row, 'td', [VERBS[direction][kind], name, ...numbers, ...times]);
  });
}

/** The first two cells are a name and a state. */
function drawRow(row: HTMLElement, [name, ...texts]: readonly string[], problem: Problem | undefined): HTMLElement[] {
  const cells = setChildren(row, 'td', [shorten(name, 20), ...texts]);
  cells[0].title = name;
  cells[1].title = texts[0];
  cells[1].dataset.state = { ok: 'up', warn: 'suspect', fail: 'down' }[problem?.level ?? ('ok' as const)];
  row.dataset.level = problem?.level ?? 'ok';
  return cells;
}

function stateOf(problems: readonly Problem[]): string {
  return problems.map(({ text }) => text).join(', ') || 'ok';
}
