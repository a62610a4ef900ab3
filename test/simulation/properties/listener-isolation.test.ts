import { seedsUpTo } from '../../support/seeds.js';
import { testIsolation } from '../direct/isolation-suite.js';

testIsolation(seedsUpTo(5));
