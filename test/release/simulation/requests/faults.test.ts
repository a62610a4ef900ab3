import { testRequestFaults } from '../../../simulation/requests/faults-suite.js';

testRequestFaults([2, 3]);
