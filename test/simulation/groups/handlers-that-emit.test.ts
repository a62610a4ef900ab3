import { seedsUpTo } from '../../support/seeds.js';
import { testHandlersThatEmit } from './random-groups-suite.js';

testHandlersThatEmit(seedsUpTo(8));
