import { testDeliveryPromise } from './promise-suite.js';
import { seedsUpTo } from '../../support/seeds.js';

testDeliveryPromise(seedsUpTo(1));
