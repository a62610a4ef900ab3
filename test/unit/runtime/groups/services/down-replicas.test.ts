import { expect, it } from 'vitest';
import { NO_BYTES } from '../../../../../lib/runtime/messaging/messages.js';
import { GroupLab } from '../group-lab.js';

it.each([
  ['a', 1],
  ['b', 0],
])('a returning replica with a plain handler for "a" is told of a skipped "%s" %i times', (pattern, count) => {
  const lab = new GroupLab();
  const [replica] = [['a'], ['a', 'b']].map(names =>
    lab.add({ hasInterest: false, handling: { plain: { names, wildcards: [] } } }),
  );
  replica.become('down');
  lab.delivery.services.emit({ service: 'shop' }, pattern, undefined, NO_BYTES);
  replica.become('up');
  expect(replica.take('eventsSkipped')).toHaveLength(count);
});
