import { testStaleAddresses } from '../../../simulation/membership/stale-addresses-suite.js';

testStaleAddresses({ moved: [9, 16, 17, 34, 36, 40], returned: [10, 22], replaced: [5, 7] });
