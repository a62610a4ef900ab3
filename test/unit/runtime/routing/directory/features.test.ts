import { expect, it } from 'vitest';
import { markInterest } from '../../../../../lib/engine/base/node-id.js';
import { Capability } from '../../../../../lib/engine/index.js';
import { REVISION, Supports } from '../../../../../lib/runtime/routing/directory/features.js';

const OLD_ID = '1'.repeat(32);
const ID = markInterest(OLD_ID);
const peerWith = bits => ({ supports: bit => (bits & bit) !== 0 });
const [OLD_PEER, PEER] = [peerWith(Capability.unicast), peerWith(Capability.unicast | Capability.relay)];

function featuresOf({ id = ID, peer, revision, handling = {} }) {
  const interest = revision === undefined ? undefined : { revision };
  const features = {
    interest: Supports.interest(id),
    passingGossip: Supports.passingGossip(interest),
    serviceEvents: Supports.serviceEvents(id, interest),
    catalogEdits: Supports.catalogEdits(peer, interest),
    serviceLog: Supports.serviceLog(interest),
    adoption: Supports.adoption(handling),
    deadLetters: Supports.deadLetters(handling),
    witnessing: Supports.witnessing(interest),
  };
  return Object.keys(features).filter(name => features[name]);
}

const OF_0_5 = ['interest', 'passingGossip', 'serviceEvents', 'catalogEdits'];

it.each([
  ['release 0.3.0', [], { id: OLD_ID, peer: OLD_PEER }],
  ['release 0.4.0', ['interest'], { peer: OLD_PEER, revision: 0 }],
  ['release 0.5.0', OF_0_5, { peer: PEER, revision: 1 }],
  ['release 0.5.0 without a session', OF_0_5, { revision: 1 }],
  ['release 0.6.0', [...OF_0_5, 'serviceLog', 'adoption'], { revision: 2, handling: { adopts: true } }],
  [
    'this release',
    [...OF_0_5, 'serviceLog', 'adoption', 'witnessing'],
    { revision: REVISION, handling: { adopts: true } },
  ],
  [
    'this release with a dead-letter method',
    [...OF_0_5, 'serviceLog', 'adoption', 'deadLetters', 'witnessing'],
    { revision: REVISION, handling: { adopts: true, deadLetters: true } },
  ],
  ['a later release', [...OF_0_5, 'serviceLog', 'witnessing'], { revision: REVISION + 1 }],
  ['this release that is not ready', ['interest', 'serviceEvents', 'catalogEdits'], { peer: PEER }],
])('a member of %s supports %j', (_, features, member) => {
  expect(featuresOf(member)).toEqual(features);
});
