import { testShortages } from '../../../simulation/congestion/cpu-shortage-suite.js';

testShortages([{ replicas: 17 }, { replicas: 32, bystanders: 34 }]);
