import { seedsUpTo } from '../../support/seeds.js';
import { testBacklogs } from '../groups/backlog-suite.js';

testBacklogs(seedsUpTo(2));
