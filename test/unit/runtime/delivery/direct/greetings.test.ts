import { expect, it } from 'vitest';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { shortenPositions } from '../../../../../lib/runtime/delivery/messages/positions-messages.js';
import { Lab, times } from '../../node-lab.js';

it.each([
  [8, 'order.0', []],
  [9, undefined, [{ count: 0, last: 9 }]],
])('a greeting after %i topics ends with the pattern %s, and its answer draws %j', (topics, pattern, polls) => {
  const lab = new Lab();
  times(topics, id => lab.emit(`order.${id}`));
  const listener = lab.add({ names: [], wildcards: ['order.*'], epoch: 1 });
  const [{ positions }] = listener.take('eventPositions');
  expect(positions.slice(7)).toMatchObject([{ topic: { pattern }, sequence: topics - 7 }]);
  listener.confirm(0, { epoch: 1, since: lab.time + 1 });
  expect(listener.take()).toMatchObject(polls);
});

it('a shortened list keeps the positions for a service apart from the others', () => {
  const positions = times(40, i => ({
    topic: new Topic('', `order.${i}`, undefined, i < 20 ? 'shop' : undefined),
    sequence: i,
    at: 10 * i,
  }));
  expect(shortenPositions(positions).filter(({ topic }) => topic.pattern === undefined)).toMatchObject([
    { topic: { service: undefined }, sequence: 32, at: 320 },
    { topic: { service: 'shop' }, sequence: 12, at: 120 },
  ]);
});
