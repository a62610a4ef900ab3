// Gives every fast-check property a seed unless it names its own, so that a failure can be repeated.
import { configureGlobal } from 'fast-check';
import { seedsUpTo } from './seeds.js';

configureGlobal({ seed: seedsUpTo(1)[0] });
