import { seedsUpTo } from '../../support/seeds.js';
import { testServices } from '../../simulation/delivery/services-suite.js';

testServices(seedsUpTo(1));
