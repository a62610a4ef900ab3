import { seedsUpTo } from '../../support/seeds.js';
import { testIsolation } from './isolation-suite.js';

testIsolation(seedsUpTo(1));
