import { testMassStart } from './mass-start-suite.js';

testMassStart(40, 3);
