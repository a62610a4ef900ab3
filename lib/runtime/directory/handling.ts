import { matchesPattern } from '../messaging/wildcards.js';
import { isStrings, type Patterns } from './interest.js';

export const MAX_ATTEMPTS = 100;

export type AttemptRule = readonly [group: string, pattern: string, wildcards: boolean, attempts: number];

/** What a catalog says about event handlers beyond its names and interest. Most catalogs need none of it. */
export interface Handling {
  /** The patterns of the handlers outside groups, if the interest does not list them. */
  readonly plain?: Patterns;
  /** Every pattern of the groups in which a handler has `attempts`. */
  readonly attempts?: readonly AttemptRule[];
  /** Set once the member has withdrawn its groups. */
  readonly draining?: true;
}

/** Leaves out what is malformed. */
export function parseHandling({ plain, attempts, draining }: Handling): Handling {
  return {
    plain: isStrings(plain?.names) && isStrings(plain.wildcards) ? plain : undefined,
    attempts: Array.isArray(attempts)
      ? attempts.filter(rule => Array.isArray(rule) && typeof rule[1] === 'string' && Number.isInteger(rule[3]))
      : undefined,
    draining,
  };
}

/** An attempt runs all of the group's matching handlers, so the lowest number counts. */
export function countAttempts({ attempts }: Handling, group: string, name: string): number {
  const rules = attempts?.filter(
    ([each, pattern, wildcards]) => each === group && (wildcards ? matchesPattern(pattern, name) : pattern === name),
  );
  return rules?.length ? Math.min(MAX_ATTEMPTS, ...rules.map(rule => rule[3])) : 1;
}
