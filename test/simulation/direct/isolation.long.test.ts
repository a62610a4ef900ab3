import { seedsBetween } from '../../support/seeds.js';
import { furtherSeeds } from '../../support/release-cases.js';
import { testIsolation } from './isolation-suite.js';

testIsolation(seedsBetween(2, 10));
furtherSeeds(() => testIsolation(seedsBetween(11, 20)));
