import { seedsUpTo } from '../../support/seeds.js';
import { testRandomGroups } from '../../simulation/groups/random-groups-suite.js';

testRandomGroups(seedsUpTo(1));
