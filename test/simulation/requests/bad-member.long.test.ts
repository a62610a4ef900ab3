import { seedsUpTo } from '../delivery/seeds.js';
import { testBadMember } from './bad-member-suite.js';

testBadMember(seedsUpTo(30));
