import { seedsBetween } from '../../support/seeds.js';
import { testServices } from '../delivery/services-suite.js';

testServices(seedsBetween(2, 8));
