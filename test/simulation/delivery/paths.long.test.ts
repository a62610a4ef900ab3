import { seedsBetween } from '../../support/seeds.js';
import { testPaths } from './paths-suite.js';

testPaths(seedsBetween(3, 14));
