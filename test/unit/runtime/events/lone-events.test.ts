import { beforeEach, expect, it } from 'vitest';
import { LoneEvents } from '../../../../lib/runtime/events/lone-events.js';

let engine, joinState, lone;
beforeEach(() => {
  [engine, joinState] = [{ lastSequence: 0 }, { isOnlyInstance: () => true }];
  lone = new LoneEvents(
    { engine, joinState },
    { hasGroups: (pattern, zones) => pattern === 'grouped' && !zones?.includes('us') },
  );
});

/** "own" has a listener on this node, and "raw" has no pattern. */
function add(...names) {
  for (const name of names) {
    engine.lastSequence++;
    lone.add(name === 'own' || name === 'raw' ? undefined : name, undefined, name === 'own');
  }
}

it('events that a listener or a group of this node has handled are no loss, each at its sequence', () => {
  add('own', 'own', 'own', 'raw', 'own', 'other', 'own', 'grouped', 'own');
  expect([0, 2, 3, 4, 5, 6, 7, 8, undefined, undefined].map(sequence => lone.discard(sequence))).toEqual([
    0, 2, 1, 0, 1, 0, 1, 1, 1, 0,
  ]);
});

it('an event keeps the zones that it was emitted to', () => {
  const zones = ['us'];
  lone.add('grouped', zones, false);
  zones[0] = 'eu';
  expect(lone.discard()).toBe(0);
});

it.each([
  ['has had a link', () => (engine.hasHadLink = true)],
  ['expects other instances', () => (joinState.isOnlyInstance = () => false)],
])('all are lost if the node %s', (_, act) => {
  add('own', 'grouped');
  act();
  expect(lone.discard()).toBe(0);
});

it('65,536 runs are remembered, and consecutive own events are one', () => {
  add('grouped', 'own', 'own', 'own', 'raw');
  for (let i = 0; i < 65_535; i++) add('other');
  expect(lone.discard()).toBe(3);
});
