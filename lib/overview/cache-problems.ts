import { hasRecentFinding, keepsFlushing, staysBehind } from './cache-trends.js';
import type { Observation } from './observation.js';
import type { Problem } from './views.js';

/** What is wrong with a replica's caches. A partition comes last, because the other replicas usually share it. */
export function findCacheProblems({ member, caches = [], isSilent, statusAgeMs = 0 }: Observation): Problem[] {
  if (member.state === 'down') return [];
  const texts: string[] = [];
  if (caches.some(trend => hasRecentFinding(trend, statusAgeMs))) texts.push('wrong cache entries');
  // A replica that keeps freezing is often silent. Its flushes remain facts, while its state may have changed.
  if (caches.some(trend => keepsFlushing(trend, statusAgeMs))) texts.push('cache keeps flushing');
  if (!isSilent && caches.some(staysBehind)) texts.push('cache behind');
  if (!isSilent && caches.some(({ status }) => status.state === 'partitioned')) texts.push('cache partitioned');
  return texts.map(text => ({ level: 'warn', text }));
}

/** Turns the problems of replicas into those of their service. */
export function countCacheProblems(problems: readonly Problem[]): Problem[] {
  return [...Map.groupBy(problems, ({ text }) => text)].map(([text, alike]) => ({
    level: alike[0].level,
    text: `${text} on ${alike.length} ${alike.length === 1 ? 'replica' : 'replicas'}`,
  }));
}
