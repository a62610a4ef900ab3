import { seedsBetween } from '../../support/seeds.js';
import { testHandlersThatEmit, testRandomGroups } from './random-groups-suite.js';

testRandomGroups(seedsBetween(2, 12));
testHandlersThatEmit(seedsBetween(1, 8));
