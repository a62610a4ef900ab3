import { testShortages } from './cpu-shortage-suite.js';

testShortages([{ replicas: 8 }, { replicas: 18 }]);
