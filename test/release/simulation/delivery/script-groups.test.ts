import { testScriptsUnderLoss } from '../../../simulation/delivery/script-groups-suite.js';

testScriptsUnderLoss(36);
