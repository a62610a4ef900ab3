import { PAIRS } from './pairs.js';
import { PRESSURE } from './pressure.js';
import { SITUATIONS } from './situations.js';

export const SCENARIOS = [...PAIRS, ...SITUATIONS, ...PRESSURE];
