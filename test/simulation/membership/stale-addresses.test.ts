import { testStaleAddresses } from './stale-addresses-suite.js';

testStaleAddresses({ moved: [2, 8], returned: [8], replaced: [1, 3] });
