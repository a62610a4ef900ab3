import { seedsBetween } from '../../support/seeds.js';
import { testServices } from './services-suite.js';

testServices(seedsBetween(2, 8));
