import type { Problem } from './views.js';

/** Puts `pod-2` before `pod-10`. */
export const { compare } = new Intl.Collator('en', { numeric: true });

/** The worse the problem, the lower its rank. */
export function rankOf(problem: Problem | undefined): number {
  return ['fail', 'warn', undefined].indexOf(problem?.level);
}
