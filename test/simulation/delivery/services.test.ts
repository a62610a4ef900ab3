import { seedsUpTo } from '../../support/seeds.js';
import { testServices } from './services-suite.js';

testServices(seedsUpTo(1));
