import { testMassFailure } from './mass-failure-suite.js';

testMassFailure(30);
