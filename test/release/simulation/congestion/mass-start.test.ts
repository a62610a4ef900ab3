import { testMassStart } from '../../../simulation/congestion/mass-start-suite.js';

testMassStart(100, 1);
