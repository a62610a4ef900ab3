import { expect, it } from 'vitest';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { encodeEvent, Lab, times } from '../lab.js';

it.each([
  ['is refused while an event for this service is missing', 'shop', 3],
  ['is taken otherwise', undefined, 4],
])("a repair from another service's member %s", (_title, service, delivered) => {
  const lab = new Lab();
  lab.self.setProfile({});
  lab.ownGroups.listen(() => true, { names: ['a'], wildcards: [] });
  const [emitter, other] = [lab.add(), lab.add({}, { service: 'billing' })];
  times(3, i => emitter.sendEvent(i + 1));
  const positions = [[new Topic('', 'a', undefined, service).wireForm, 4, 0]];
  other.send('eventPositions', 0, Buffer.from(JSON.stringify({ origin: emitter.id, lane: '', positions })));
  other.send('eventsRepair', 4, Buffer.concat([Buffer.from(emitter.id, 'hex'), encodeEvent(4)]));
  expect(lab.delivered).toHaveLength(delivered);
});
