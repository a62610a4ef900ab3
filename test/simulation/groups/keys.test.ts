import { seedsUpTo } from '../../support/seeds.js';
import { testKeys } from './keys-suite.js';

testKeys(seedsUpTo(2));
