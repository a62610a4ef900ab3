import type { MemberView } from '../snapshot.js';

/** The members that the latest probe passed, from its origin to the target. Shorter while a hop has not reported. */
export function routeTo(target: MemberView | undefined, members: readonly MemberView[]): MemberView[] {
  const route: MemberView[] = [];
  for (let step = target; step !== undefined && !route.includes(step);) {
    route.unshift(step);
    const previous = step.arrival?.receivedFrom;
    step = members.find(({ id }) => id === previous);
  }
  return route;
}
