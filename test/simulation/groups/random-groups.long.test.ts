import { seedsBetween } from '../../support/seeds.js';
import { testHandlersThatEmit, testRandomGroups } from './random-groups-suite.js';

// In 46, 67 and 127, a new emitter hears of a group from its youngest member first.
testRandomGroups([...seedsBetween(2, 12), 46, 67, 127]);
testHandlersThatEmit(seedsBetween(1, 8));
