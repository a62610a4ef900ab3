import { testCrossings } from '../../../simulation/zones/crossings-suite.js';

testCrossings([9, 4, 2]);
