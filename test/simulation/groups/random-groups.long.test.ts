import { seedsBetween } from '../../support/seeds.js';
import { testRandomGroups } from './random-groups-suite.js';

testRandomGroups(seedsBetween(2, 12));
