import { PAIRS } from './pairs.js';
import { SITUATIONS } from './situations.js';

export const SCENARIOS = [...PAIRS, ...SITUATIONS];
