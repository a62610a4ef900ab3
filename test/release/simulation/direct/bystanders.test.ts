import { testBystanders } from '../../../simulation/direct/bystanders-suite.js';

testBystanders(60);
testBystanders(300);
