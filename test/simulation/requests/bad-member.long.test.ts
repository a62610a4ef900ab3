import { seedsBetween } from '../../support/seeds.js';
import { furtherSeeds } from '../../support/release-cases.js';
import { testBadMember } from './bad-member-suite.js';

testBadMember(seedsBetween(2, 5));
furtherSeeds(() => testBadMember(seedsBetween(6, 30)));
