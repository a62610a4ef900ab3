import { seedsBetween } from '../../support/seeds.js';
import { testBadMember } from './bad-member-suite.js';

testBadMember(seedsBetween(2, 30));
