import { furtherSeeds } from '../../support/release-cases.js';
import { testDeliveryPromise } from './promise-suite.js';
import { seedsBetween } from '../../support/seeds.js';

// In 173, a gossiped event waits for a lost direct one. In 287, an emitter stalls with data in flight.
testDeliveryPromise(seedsBetween(3, 4), [173]);
furtherSeeds(() => testDeliveryPromise([2, ...seedsBetween(5, 12)], [287]));
