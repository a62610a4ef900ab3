import { seedsBetween } from '../../support/seeds.js';
import { testPaths } from './paths-suite.js';

// In the further seeds, the joining listener gets gossip from before its join.
testPaths([...seedsBetween(3, 8), 44, 74, 134, 151, 193]);
