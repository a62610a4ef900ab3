import { testCrashWithManyTopics } from './crash-with-many-topics-suite.js';

testCrashWithManyTopics([[2, 1_100]]);
