import { testCrashWithManyTopics } from '../../../simulation/direct/crash-with-many-topics-suite.js';

testCrashWithManyTopics([
  [2, 300],
  [66, 200],
  [66, 300],
  [66, 1_100],
]);
