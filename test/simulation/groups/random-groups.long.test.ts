import { seedsBetween } from '../../support/seeds.js';
import { furtherSeeds } from '../../support/release-cases.js';
import { testHandlersThatEmit, testRandomGroups } from './random-groups-suite.js';

// In 46, 67 and 127, a new emitter hears of a group from its youngest member first.
testRandomGroups([...seedsBetween(2, 4), 46, 67, 127]);
testHandlersThatEmit(seedsBetween(1, 4));
furtherSeeds(() => {
  testRandomGroups(seedsBetween(5, 12));
  testHandlersThatEmit(seedsBetween(5, 8));
});
