import type { NodeId } from '../../../engine/index.js';
import type { Router } from '../../routing/load-balancing/router.js';
import type { OutgoingEvent } from './outgoing-event.js';

/**
 * Chooses the member for an event with a key. Its first attempt goes to the key's member. A further one goes to the
 * member that would get the key next, so the event tries every member before any gets it twice.
 */
export function chooseForKey(
  router: Router,
  { route, key, ranAt }: OutgoingEvent,
  excluded: readonly NodeId[] | undefined,
  now: number,
): ReturnType<Router['chooseByKey']> {
  for (let first = 0; first < ranAt.length; first++) {
    const other = router.chooseByKey(route.query, key!, [...ranAt.slice(first), ...(excluded ?? [])], now);
    if (typeof other === 'object') return other;
  }
  return router.chooseByKey(route.query, key!, excluded, now);
}
