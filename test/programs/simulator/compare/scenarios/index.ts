import { LOSSY_LINKS } from './lossy-links.js';
import { PRESSURE } from './pressure.js';
import { PROMISE } from './promise.js';
import { SITUATIONS } from './situations.js';
import { TOGETHER } from './together.js';
import { TWO_SITES } from './two-sites.js';

export const SCENARIOS = [...SITUATIONS, ...TWO_SITES, ...PRESSURE, ...LOSSY_LINKS, ...TOGETHER, ...PROMISE];
