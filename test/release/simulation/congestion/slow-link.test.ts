import { testSlowLinks } from '../../../simulation/congestion/slow-link-suite.js';

testSlowLinks(
  Array.from({ length: 15 }, (_, i) => 6 + i),
  [2, 3],
);
