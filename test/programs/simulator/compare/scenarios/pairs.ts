import { THREE_REGIONS } from './links.js';
import { EVENTS_PER_SCRIPT } from './loads.js';
import { DEFAULTS, type Scenario } from './scenario.js';

/** What each word of a row's name sets. */
export const DIMENSIONS: readonly Record<string, Partial<Scenario>>[] = [
  { plain: {}, group: { kind: 'group' }, cache: { kind: 'cache' }, request: { kind: 'request' } },
  { 3: {}, 16: { listeners: 16 }, 17: { listeners: 17 }, 70: { listeners: 70 } },
  { alone: {}, bystanders: { bystanders: 3 } },
  { '100B': {}, '20kB': { bytes: 20_000 }, '500kB': { bytes: 500_000, intervalMs: 500 } },
  { one: {}, several: { patterns: 8 }, ids: { patterns: 'ids' } },
  {
    idle: { load: 'idle', events: 16, intervalMs: 500 },
    steady: { events: 400 },
    loop: { load: 'loop', events: 1_000 },
    burst: { load: 'burst', events: 1_000 },
    script: { load: 'script', events: 8 * EVENTS_PER_SCRIPT },
  },
  { lan: {}, '75ms': { geography: THREE_REGIONS } },
  { '0%': {}, '1%': { loss: 0.01 }, '5%': { loss: 0.05 } },
  { fast: {}, slow: { handlerMs: 20, concurrency: 1 } },
  { stable: {}, deploy: { hasDeploy: true } },
];

/** Every two words that can go together meet in some row. A test checks that. */
const NAMES = [
  'plain 3 alone 20kB ids idle lan 1% slow deploy',
  'plain 3 bystanders 20kB one loop 75ms 5% slow stable',
  'plain 3 bystanders 20kB ids script 75ms 1% slow stable',
  'plain 3 bystanders 500kB several loop lan 5% slow stable',
  'plain 16 alone 100B one idle lan 5% slow stable',
  'plain 16 bystanders 100B ids burst lan 0% fast stable',
  'plain 17 alone 100B several burst lan 1% slow deploy',
  'plain 70 alone 100B one steady 75ms 0% fast deploy',
  'group 3 alone 20kB one steady lan 0% slow stable',
  'group 16 bystanders 500kB ids steady 75ms 1% fast deploy',
  'group 17 alone 100B several loop 75ms 1% slow deploy',
  'group 17 alone 500kB one script 75ms 0% slow deploy',
  'group 70 bystanders 20kB one burst lan 5% slow deploy',
  'group 70 bystanders 500kB several idle lan 0% slow deploy',
  'cache 3 alone 100B ids steady lan 5% fast deploy',
  'cache 3 alone 100B ids burst 75ms 5% fast stable',
  'cache 16 bystanders 100B ids loop lan 0% fast deploy',
  'cache 17 bystanders 100B ids idle 75ms 1% fast stable',
  'cache 70 alone 100B ids script lan 5% fast stable',
  'request 3 alone 500kB one burst 75ms 5% fast deploy',
  'request 3 bystanders 100B one idle lan 0% slow deploy',
  'request 16 bystanders 20kB several script 75ms 5% fast stable',
  'request 17 bystanders 20kB several steady lan 5% slow deploy',
  'request 70 bystanders 500kB one loop lan 1% fast stable',
];

/** Limits the events of a row, so that none takes much CPU. */
const MAX_DELIVERED_KB = 8_000;
/** A group event goes to one member, but scripts and release 0.3.0 gossip it to all. */
const GOSSIPED_SHARE = 0.2;

export const PAIRS: Scenario[] = NAMES.map(name => {
  const scenario: Scenario = Object.assign(
    { ...DEFAULTS, name },
    ...name.split(' ').map((word, i) => DIMENSIONS[i]![word]),
  );
  const { kind, listeners, bytes, events } = scenario;
  const copies = { plain: listeners, cache: listeners, group: Math.ceil(GOSSIPED_SHARE * listeners), request: 1 };
  const kbPerEvent = Math.ceil(bytes / 1_000) * copies[kind];
  return { ...scenario, events: Math.min(events, Math.ceil(MAX_DELIVERED_KB / kbPerEvent)) };
});
