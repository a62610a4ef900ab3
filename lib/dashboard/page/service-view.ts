import type { ChartedCache, ChartedService, DeliveryView, PatternView, ServiceFigures, Snapshot } from '../snapshot.js';
import { type Chart, drawCharts } from './chart.js';
import { byId, fillFrom, onRowSelected, setChildren, setText, setTitle, syncChildren } from './elements.js';
import { formatAge, formatCache, formatMs, formatNumber, formatRatio, plural } from './format.js';
import { drawProblems } from './problems.js';
import { drawRow, markSelected } from './rows.js';
import { Selection } from './selection.js';
import { drawGraph } from './service-graph.js';

const CHARTS: readonly Chart<keyof ServiceFigures>[] = [
  { field: 'perSecond', title: 'Per second', format: formatNumber },
  { field: 'errorRatio', title: 'Errors', format: formatRatio },
  { field: 'meanMs', title: 'Mean latency', format: formatMs },
  { field: 'backlog', title: 'Backlog', format: formatNumber },
  {
    field: 'finishedPerSecond',
    label: 'finished',
    compared: { field: 'emittedPerSecond', label: 'emitted' },
    title: 'Events per second',
    format: formatNumber,
  },
];

/** An older error is drawn muted. */
const RECENT_ERROR_MS = 60_000;

const VERBS = { handled: { event: 'handles', request: 'serves' }, sent: { event: 'emits', request: 'sends' } };

/** Who calls whom, and the replicas of one service. Until the user selects one, that is the one with the worst problem. */
export class ServicesView {
  private readonly chosen = new Selection<string>('services');

  constructor(redraw: () => void) {
    const select = (name: string | undefined): void => {
      if (name === undefined || name === this.chosen.value) return;
      this.chosen.value = name;
      redraw();
    };
    onRowSelected(byId('service-list'), select);
    byId('boxes').addEventListener('click', ({ target }) => select((target as Element).closest('button')?.dataset.key));
  }

  draw({ services, flows, deliveries, caches, internalPatterns }: Snapshot): void {
    const selected = services.find(({ name }) => name === this.chosen.value) ?? services.at(0);
    const patterns = selected?.patterns ?? [];
    byId('internal-choice').hidden = internalPatterns === 0;
    setText(byId('internal-count'), `Show ${plural(internalPatterns, 'internal pattern')}`);
    drawGraph(services, flows, caches, selected?.name);
    drawList(services, selected);
    setText(byId('service-name'), selected?.name ?? 'No services');
    drawCacheLinks(caches.filter(({ service }) => service === selected?.name));
    drawProblems(byId('service-problems'), 'li', selected?.problems ?? []);
    drawErrors(patterns);
    drawDeliveries(deliveries, selected?.name ?? '');
    drawCharts(byId('charts'), CHARTS, selected?.history ?? [], {
      ...selected?.[selected.side],
      ...selected?.workload,
    });
    drawReplicas(selected);
    drawPatterns(patterns);
  }
}

function drawCacheLinks(caches: readonly ChartedCache[]): void {
  const keys = caches.map(({ key }) => key);
  syncChildren(byId('cache-links'), 'a', keys).forEach((link, i) => {
    link.setAttribute('href', '#caches');
    setText(link, formatCache(caches[i]));
  });
}

function drawList(services: readonly ChartedService[], selected: ChartedService | undefined): void {
  const names = services.map(({ name }) => name);
  syncChildren(byId('service-list'), 'tr', names).forEach((row, i) => {
    const { name, healthy, replicas, problems, handled, sent, side } = services[i];
    const rates = [handled, sent].map(figures => formatNumber(figures?.perSecond));
    const cells = [
      name,
      problems.map(({ text }) => text).join('\n') || 'ok',
      `${healthy} of ${replicas.length}`,
      ...rates,
    ];
    drawRow(row, [...cells, formatRatio(services[i][side]?.errorRatio)], problems[0]?.level);
    markSelected(row, services[i] === selected);
  });
}

/** The last error of each pattern, the newest first. */
function drawErrors(patterns: readonly PatternView[]): void {
  const failed = patterns.filter(({ lastError }) => lastError).sort((a, b) => a.lastError!.ageMs - b.lastError!.ageMs);
  const keys = failed.map(row => `${VERBS[row.direction][row.kind]} ${nameOf(row)}`);
  byId('error-list').hidden = failed.length === 0;
  syncChildren(byId('errors'), 'li', keys).forEach((item, i) => {
    const { name, message, eventId, ageMs, replica } = failed[i].lastError!;
    fillFrom('error', item);
    const texts = [`${name}: ${message}`, `${keys[i]} · ${formatAge(ageMs)} ago on ${replica}`, eventId ?? ''];
    texts.forEach((text, k) => setText(item.children[k], text));
    item.classList.toggle('old', ageMs > RECENT_ERROR_MS);
  });
}

function nameOf({ pattern, queue }: PatternView): string {
  return queue === undefined ? pattern : `${pattern} (queue ${queue})`;
}

/** The events that the service emits or handles. */
function drawDeliveries(all: readonly DeliveryView[], name: string): void {
  const deliveries = all.filter(({ from, service, handledBy }) => [from, service, ...handledBy].includes(name));
  byId('delivery-table').hidden = deliveries.length === 0;
  syncChildren(byId('deliveries'), 'tr', Object.keys(deliveries)).forEach((row, i) => {
    const { from, pattern, service, queue, waiting, oldestMs, retrying, givenUp, unhandled } = deliveries[i];
    const { waitingForKey = 0, busiestKey } = deliveries[i];
    const to = [service, queue && `queue ${queue}`].filter(Boolean).join(', ') || 'nobody';
    const losses = Object.entries(givenUp).map(([reason, count]) => `${formatNumber(count)} given up (${reason})`);
    if (unhandled > 0) losses.push(`${formatNumber(unhandled)} unhandled`);
    const lines = [pattern, `${from} → ${to}`];
    if (busiestKey) lines.push(`${formatNumber(busiestKey.waiting)} wait for key ${JSON.stringify(busiestKey.key)}`);
    const oldest = waiting + waitingForKey > 0 ? formatAge(oldestMs) : '–';
    const gauges = [formatNumber(waiting), formatNumber(waitingForKey), oldest, formatNumber(retrying)];
    setChildren(row, 'td', [lines.join('\n'), ...gauges, losses.join('\n') || '0']);
  });
}

function drawReplicas(service: ChartedService | undefined): void {
  const { replicas = [], side = 'handled' } = service ?? {};
  const slowestMs = Math.max(...replicas.map(replica => replica[side]?.meanMs ?? 0));
  const ids = replicas.map(({ id }) => id);
  syncChildren(byId('replicas'), 'tr', ids).forEach((row, i) => {
    const { id, name, zone, version, [side]: figures } = replicas[i];
    const problem = replicas[i].problem ?? replicas[i].cacheProblem;
    const numbers = [formatNumber(figures?.perSecond), formatRatio(figures?.errorRatio), formatNumber(figures?.open)];
    const cells = drawRow(row, [name, problem?.text ?? 'ok', ...numbers, formatMs(figures?.meanMs)], problem?.level);
    setTitle(cells[0], [name, zone, version ?? [], id].flat().join('\n'));
    cells[5].style.setProperty('--bar', `${(100 * (figures?.meanMs ?? 0)) / (slowestMs || 1)}%`);
  });
}

function drawPatterns(patterns: readonly PatternView[]): void {
  syncChildren(byId('patterns'), 'tr', Object.keys(patterns)).forEach((row, i) => {
    const { kind, direction, figures } = patterns[i];
    const numbers = [
      formatNumber(figures?.perSecond),
      formatRatio(figures?.errorRatio),
      formatNumber(figures?.backlog),
    ];
    const times = [figures?.meanMs, figures?.p99Ms].map(formatMs);
    setChildren(row, 'td', [VERBS[direction][kind], nameOf(patterns[i]), ...numbers, ...times]);
  });
}
