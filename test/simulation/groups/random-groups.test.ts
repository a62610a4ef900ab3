import { seedsUpTo } from '../../support/seeds.js';
import { testRandomGroups } from './random-groups-suite.js';

testRandomGroups(seedsUpTo(1));
