import { seedsUpTo } from '../../support/seeds.js';
import { testNoFalseAlarm } from '../delivery/no-false-alarm-suite.js';

// Seed 5 has the only cluster that is large enough to gossip.
testNoFalseAlarm(seedsUpTo(5));
