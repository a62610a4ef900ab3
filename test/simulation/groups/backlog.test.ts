import { seedsUpTo } from '../../support/seeds.js';
import { testBacklogs } from './backlog-suite.js';

testBacklogs(seedsUpTo(2));
