import { testNoFalseAlarm } from './no-false-alarm-suite.js';
import { seedsUpTo } from '../../support/seeds.js';

testNoFalseAlarm(seedsUpTo(1));
