import { seedsUpTo } from '../../support/seeds.js';
import { testPaths } from './paths-suite.js';

testPaths(seedsUpTo(1), false);
