import { InvalidationBus } from '../../../lib/cache/bus/invalidation-bus.js';

/**
 * Returns a function that lists the flushes of a node's caches, one by one, that no `missed`, freeze or join explains.
 * Call it after creating the caches.
 *
 * @param hasWritten whether any instance has sent an invalidation yet.
 */
export function watchFlushes(node, hasWritten) {
  let hasJoinedLate;
  node.on('ready', () => (hasJoinedLate ??= hasWritten()));
  const logs = [...InvalidationBus.of(node).subscribers].map(subscriber => {
    const reasons = [];
    const flush = subscriber.flush.bind(subscriber);
    subscriber.flush = (reason, before) => {
      reasons.push(reason);
      flush(reason, before);
    };
    return reasons;
  });
  return () =>
    logs.flatMap(reasons => {
      const { missed } = node.metrics();
      // A delayed stamp makes an invalidation look newer than the join or `missed` that has covered it.
      const gap = hasJoinedLate || missed > 0 ? Infinity : 0;
      const causes = { join: 1, missed, freeze: node.freezeCount, gap };
      return reasons.filter(reason => !(causes[reason]-- > 0));
    });
}
