import { seedsBetween } from '../../support/seeds.js';
import { furtherSeeds } from '../../support/release-cases.js';
import { testIsolation } from './isolation-suite.js';

testIsolation(seedsBetween(2, 5));
furtherSeeds(() => testIsolation(seedsBetween(6, 20)));
