import { expect, it } from 'vitest';
import { GroupLab } from './group-lab.js';

it.each([
  ['stores dead letters', true, 'draining', true],
  ['stores none', false, 'draining', false],
  ['refuses them already', true, 'refusingDeadLetters', false],
])('a closing node that %s says in its profile whether it is an heir, until it resigns', (_, stores, phase, isHeir) => {
  const lab = new GroupLab();
  const isAnnounced = () => lab.parts.handlers.profile.catalog.handling.heir === true;
  lab.ownGroups.takesDeadLetters = () => stores;
  lab.shutdown.enter(phase, lab.time);
  const states = ['announce', 'resign'].map(method => (lab.delivery.heir[method](), isAnnounced()));
  expect(states).toEqual([isHeir, false]);
});
