import { seedsUpTo } from '../../support/seeds.js';
import { testKeys } from '../groups/keys-suite.js';

testKeys(seedsUpTo(2));
