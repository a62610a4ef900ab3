import { seedsBetween } from '../../support/seeds.js';
import { testIsolation } from './isolation-suite.js';

testIsolation(seedsBetween(2, 20));
