import { seedsOr } from '../../support/seeds.js';
import { testDeliveryPromise } from '../delivery/promise-suite.js';

// In 173, a gossiped event waits for a lost direct one.
testDeliveryPromise(seedsOr([1, 3, 4]), seedsOr([173]));
