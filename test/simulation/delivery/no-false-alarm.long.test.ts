import { furtherSeeds } from '../../support/release-cases.js';
import { testNoFalseAlarm } from './no-false-alarm-suite.js';

// Seed 5 has the only cluster that is large enough to gossip.
testNoFalseAlarm([2, 4, 5]);
furtherSeeds(() => testNoFalseAlarm([3]));
