import { testBroadcastUnderLoss } from '../../../simulation/broadcast/heavy-loss-suite.js';

testBroadcastUnderLoss([0.1], [1, 2, 3]);
testBroadcastUnderLoss([0.3], [2, 3]);
