import { testClosingTogether } from '../../../simulation/scale/shutdown-suite.js';

testClosingTogether([
  [30, 70_000, 2],
  [90, 1_000, 1],
  [90, 70_000, 2],
]);
