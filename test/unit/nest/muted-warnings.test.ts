import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { checkSetup } from '../../../lib/cli/doctor/setup-checks.js';
import { ErrorLog } from '../../../lib/adapters/error-log.js';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { GwyhInspector, GwyhNode } from '../../../lib/runtime/index.js';
import { logOf } from '../../../lib/runtime/node-internals.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

function record() {
  const calls = [];
  const add = (...args) => void calls.push(args);
  return { calls, logger: { log() {}, warn: add, error: add } };
}

function createNode(options = {}) {
  const { calls, logger } = record();
  const network = new VirtualNetwork();
  return { calls, logger, network, node: new GwyhNode({ network, logger, service: 'shop', ...options }) };
}

class Client extends GwyhClientProxy {
  async dispatchEvent() {}
}

afterEach(() => vi.unstubAllEnvs());

describe.each([
  ['a cache', 'GWYH_CACHE_NODE_NOT_STARTED', (node, logger) => new GwyhCache(node, { logger }).wrap('a', () => 1)],
  ['a store', 'GWYH_CACHE_NOT_CACHED', (node, logger) => new GwyhKeyvStore(node, { logger }).set('a', 'b', 'soon')],
  ['a client', 'GWYH_MODULE_OVERRIDE_UNUSED', (node, logger) => new Client(node, { logger })],
  [
    'a client with its own node',
    'GWYH_MODULE_OVERRIDE_UNUSED',
    (_node, logger, mutedWarnings) => new Client({ logger, mutedWarnings }),
  ],
  [
    'a server',
    'GWYH_HANDLER_PATTERN_UNDEFINED',
    (node, logger) => {
      const server = new GwyhServer(node, { logger });
      server.addHandler('undefined.paid', async () => {}, true);
      server.listen(() => {});
    },
  ],
])('the logger of %s', (_name, code, provoke) => {
  async function callsWith(mutedWarnings) {
    const { calls, logger } = record();
    await provoke(createNode({ mutedWarnings }).node, logger, mutedWarnings);
    return calls;
  }

  it('gets one argument, which ends with the code', async () => {
    expect(await callsWith(['GWYH_CACHE_FLUSHED'])).toEqual([[expect.stringMatching(`\\. \\[${code}\\]$`)]]);
  });

  it('does not get a code that the option mutes', async () => {
    expect(await callsWith([code])).toEqual([]);
  });

  it('does not get a code that the variable mutes', async () => {
    vi.stubEnv('GWYH_MUTED_WARNINGS', `GWYH_CACHE_FLUSHED, ${code}`);
    expect(await callsWith(undefined)).toEqual([]);
  });
});

it('an adapter logs each error once per interval, unless it is muted', () => {
  const { node, calls } = createNode({ mutedWarnings: ['GWYH_EVENT_NOT_SENT'] });
  const errors = new ErrorLog(node);
  errors.add('GWYH_EVENT_NOT_SENT', 'First.');
  errors.add('GWYH_EVENT_LISTENER_FAILED', 'Second.');
  errors.add('GWYH_EVENT_LISTENER_FAILED', 'Third.');
  expect(calls).toEqual([[expect.stringMatching(/^Second\..* \[GWYH_EVENT_LISTENER_FAILED\]$/)]]);
});

it('a warning about the options can be muted', () => {
  vi.stubEnv('GWYH_REGION', 'a');
  expect(createNode().calls).toHaveLength(1);
  expect(createNode({ mutedWarnings: ['GWYH_CONFIG_UNKNOWN_VARIABLE'] }).calls).toEqual([]);
});

it('an unknown code draws a warning that suggests the nearest one', () => {
  expect(createNode({ mutedWarnings: ['GWYH_CACHE_FLUSHD'] }).calls).toEqual([
    [expect.stringMatching(/"GWYH_CACHE_FLUSHD".*mean GWYH_CACHE_FLUSHED\? \[GWYH_CONFIG_UNKNOWN_CODE\]$/)],
  ]);
});

it.each([true, [1], {}])('mutedWarnings rejects %j', mutedWarnings => {
  expect(() => createNode({ mutedWarnings })).toThrow(/mutedWarnings.*list of warning codes/);
});

it('node.logger is the logger that was given', () => {
  const { node, logger } = createNode();
  expect(node.logger).toBe(logger);
});

it('warnOnce() logs each subject once, and at most 50 subjects for a code', () => {
  const { node, calls } = createNode();
  for (let i = 0; i < 120; i++) logOf(node).warnOnce('GWYH_CACHE_INVALIDATION_SUSPECT', `${i}`, `${i >> 1}`);
  expect(calls.map(([line]) => parseInt(line))).toEqual(Array.from({ length: 50 }, (_, i) => 2 * i));
});

it('doctor shows a warning about the setup once for all replicas, unless it is muted', async () => {
  const { node, network } = createNode({ mutedWarnings: ['GWYH_HANDLER_ON_PROVIDER'] });
  const { calls, logger } = record();
  const log = logOf(node, logger);
  log.warnOfSetup('GWYH_MODULE_IMPORTED_TWICE', 'Twice.');
  log.warnOfSetup('GWYH_MODULE_IMPORTED_TWICE', 'Twice.');
  log.warnOfSetup('GWYH_HANDLER_ON_PROVIDER', 'Muted.');
  const reading = node.start().then(() => new GwyhInspector(node).status(node.id));
  await network.run(6_000);
  const status = await reading;
  expect(calls).toHaveLength(1);
  expect(checkSetup(['a:1', 'b:1'].map(address => ({ member: { address }, status })))).toEqual([
    {
      check: 'setup',
      level: 'warn',
      message: expect.stringMatching(/^On a:1.*, b:1.*: Twice\. \[GWYH_MODULE_IMPORTED_TWICE\]$/),
      fix: [expect.stringContaining('in the root module')],
    },
  ]);
});
