import { testBursts } from '../../integration/adapters/throttler-suite.js';

testBursts(24);
