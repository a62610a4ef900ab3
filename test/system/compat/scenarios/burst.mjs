import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT } from '../installations.mjs';

/** Several times what a sender has in flight at first, and a backlog of about two seconds. */
const COUNT = 300;
const BLOCK_MS = 2;

const idsOf = (sender, pattern) => Array.from({ length: COUNT }, (_, i) => `burst/${sender.name}/${pattern}/${i}`);

/**
 * The node that is about to stop, and one of the other release, each emit a burst of events and of jobs. Resolves with
 * a function that checks that the nodes that stay have handled each event, and each group each job.
 */
export async function emitBurst(cluster, stopping) {
  const staying = cluster.others(stopping);
  const senders = [stopping, staying.find(({ version }) => (version === CURRENT) !== (stopping.version === CURRENT))];
  for (const sender of senders) {
    for (const pattern of ['traffic', 'order.paid'])
      await sender.call('emitBurst', pattern, idsOf(sender, pattern), BLOCK_MS);
  }
  return async () => {
    for (const sender of senders) {
      for (const node of staying) if (node !== sender) await node.receives(idsOf(sender, 'traffic'));
      await eventually(() => {
        for (const id of idsOf(sender, 'order.paid')) {
          const groups = cluster.all
            .filter(node => node.received.has(id))
            .map(node => node.options.handlers['order.paid']);
          assert.deepEqual(groups.toSorted(), ['billing', 'shipping'], `${id} ran in ${groups}`);
        }
      });
    }
  };
}
