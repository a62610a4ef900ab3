import { testNoFalseAlarm } from './no-false-alarm-suite.js';
import { seedsBetween } from '../../support/seeds.js';

testNoFalseAlarm(seedsBetween(2, 5));
