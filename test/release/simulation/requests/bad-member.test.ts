import { seedsBetween } from '../../../support/seeds.js';
import { testBadMember } from '../../../simulation/requests/bad-member-suite.js';

testBadMember(seedsBetween(6, 30));
