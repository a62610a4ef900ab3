import { seedsUpTo } from '../../support/seeds.js';
import { testBadMember } from './bad-member-suite.js';

testBadMember(seedsUpTo(5));
