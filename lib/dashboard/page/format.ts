import type { ChartedCache, Figures, MemberView } from '../snapshot.js';

const GRAPHEMES = new Intl.Segmenter();
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

export function formatNumber(value: number | undefined): string {
  return value === undefined ? '–' : COMPACT.format(value);
}

export function formatMs(ms: number | undefined): string {
  if (ms === undefined) return '–';
  return ms >= 1_000 ? `${(ms / 1_000).toFixed(1)} s` : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
}

export function formatAge(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

/** The local time of day, with the date unless that is today. */
export function formatTime(at: number): string {
  const date = new Date(at);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

export function formatRatio(ratio: number | undefined): string {
  return ratio === undefined ? '–' : `${formatNumber(100 * ratio)} %`;
}

export function formatBytes(bytes: number | undefined): string {
  if (bytes === undefined) return '–';
  const power = Math.min(3, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  const value = bytes / 1_000 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${['B', 'kB', 'MB', 'GB'][power]}`;
}

/** Two lines, such as `20/s · 3.5 ms` and `2 % errors`. */
export function formatTraffic({ perSecond, meanMs, errorRatio }: Figures): string[] {
  const latency = meanMs === undefined ? '' : ` · ${formatMs(meanMs)}`;
  return [`${formatNumber(perSecond)}/s${latency}`, errorRatio > 0 ? `${formatRatio(errorRatio)} errors` : ''];
}

/** Such as `cache: 93.5 % hits`. */
export function formatCache({ type, figures }: ChartedCache): string {
  const name = type === 'GwyhKeyvStore' ? 'Keyv' : 'cache';
  if (figures === undefined) return `${name}: no figures`;
  return figures.hitRatio === undefined ? `${name}: no reads` : `${name}: ${formatRatio(figures.hitRatio)} hits`;
}

/** Cuts the middle, because the names of pods and hosts differ at their end. */
export function shorten(name: string, maxLength: number): string {
  const characters = [...GRAPHEMES.segment(name)].map(({ segment }) => segment);
  if (characters.length <= maxLength) return name;
  const tail = /[-:]\w{3,7}$/.exec(name)?.[0].length ?? maxLength >> 1;
  return `${characters.slice(0, maxLength - 1 - tail).join('')}…${characters.slice(-tail).join('')}`;
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Selects the member's colour and shape. */
export function markOf({ state, problem }: MemberView): string {
  return state === 'up' && problem !== undefined ? 'unknown' : state;
}
