import { beforeEach, expect, it } from 'vitest';
import { Lab } from '../node-lab.js';

let lab, unheard;
beforeEach(() => {
  lab = new Lab();
  ({ unheard } = lab.delivery);
  lab.ownGroups.join([{ group: 'g', pattern: 'grouped', wildcards: false, attempts: 1 }], () => true);
});

/** "own" has a listener on this node, and "raw" has no pattern. */
function add(...names) {
  for (const name of names) {
    lab.engine.lastSequence++;
    unheard.add(name === 'own' || name === 'raw' ? undefined : name, undefined, name === 'own');
  }
}

it('events that a listener or a group of this node has handled are no loss, each at its sequence', () => {
  add('own', 'own', 'own', 'raw', 'own', 'other', 'own', 'grouped', 'own');
  expect([0, 2, 3, 4, 5, 6, 7, 8, undefined, undefined].map(sequence => unheard.discard(sequence))).toEqual([
    0, 2, 1, 0, 1, 0, 1, 1, 1, 0,
  ]);
});

it('an event keeps the zones that it was emitted to', () => {
  unheard.add('grouped', ['us'], false);
  expect(unheard.discard()).toBe(0);
});

it.each([
  ['has had a link', () => lab.add().become('left')],
  ['expects other instances', () => lab.engine.setSeeds(lab.time, [{ address: '10.0.0.1', port: 6969 }])],
])('all are lost if the node %s', (_, act) => {
  add('own', 'grouped');
  act();
  expect(unheard.discard()).toBe(0);
});

it('65,536 runs are remembered, and consecutive own events are one', () => {
  add('grouped', 'own', 'own', 'own', 'raw');
  for (let i = 0; i < 65_535; i++) add('other');
  expect(unheard.discard()).toBe(3);
});
