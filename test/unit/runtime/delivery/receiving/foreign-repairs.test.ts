import { beforeEach, expect, it } from 'vitest';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { encodeEvent, Lab, times } from '../../node-lab.js';

let lab, emitter, other;
beforeEach(() => {
  lab = new Lab();
  lab.ownGroups.listen(() => true, { names: ['a'], wildcards: [] });
  [emitter, other] = [lab.add(), lab.add({}, { service: 'billing' })];
  times(3, i => emitter.sendEvent(i + 1));
});

/** The member of another service says that the event exists. */
function name(sequence, service) {
  const positions = [[new Topic('', 'a', undefined, service).wireForm, sequence, 0]];
  other.sendPositions({}, { origin: emitter.id, positions });
}

const repair = last =>
  other.send('eventsRepair', last, Buffer.concat([Buffer.from(emitter.id, 'hex'), encodeEvent(last)]));

it.each([
  ['is refused while an event for this service is missing', 4, 3],
  ['is taken if that event has arrived', 3, 4],
])("a repair from another service's member %s", (_, forService, delivered) => {
  name(4);
  name(forService, 'shop');
  name(3, 'shop');
  repair(4);
  expect(lab.delivered).toHaveLength(delivered);
});

it('missed is raised once if such a repair turns out to have skipped an event for this service', () => {
  name(6);
  [4, 5, 6].forEach(repair);
  const counts = [3, 4, 5].map(sequence => {
    name(sequence, 'shop');
    return lab.missed.length;
  });
  expect([counts, lab.missed[0].reason]).toEqual([[0, 1, 1], 'lost']);
});
