import { seedsUpTo } from '../../../support/seeds.js';
import { testPaths } from '../../../simulation/paths/paths-suite.js';

// A seed takes minutes. After a change to the paths, run more of them with SEEDS=1-10.
testPaths(seedsUpTo(1), true);
