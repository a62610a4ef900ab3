import { testBroadcastUnderLoss } from './heavy-loss-suite.js';

testBroadcastUnderLoss([0.3], [1]);
