import { testDeliveryPromise } from './promise-suite.js';
import { seedsBetween } from '../../support/seeds.js';

testDeliveryPromise(seedsBetween(2, 12));
