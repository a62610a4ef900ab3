import { testSlowLinks } from './slow-link-suite.js';

testSlowLinks([1, 2, 3, 4, 5], [1]);
