import { testBystanders } from './bystanders-suite.js';

testBystanders(12);
