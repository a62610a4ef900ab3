import { seedsOr } from '../../support/seeds.js';
import { testPaths } from '../delivery/paths-suite.js';

// From 44 on, the joining listener gets gossip from before its join.
testPaths(seedsOr([1, 2, 3, 4, 5, 6, 7, 8, 44, 74, 134, 151, 193]));
