import { seedsOr } from '../../support/seeds.js';
import { testRandomGroups } from '../groups/random-groups-suite.js';

// In 46, 67 and 127, a new emitter hears of a group from its youngest member first.
testRandomGroups(seedsOr([2, 3, 4, 46, 67, 127]));
