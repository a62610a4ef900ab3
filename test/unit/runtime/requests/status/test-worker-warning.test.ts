import { afterEach, expect, it, vi } from 'vitest';
import { GWYH_VISITOR, GwyhNode } from '../../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** The node does not start, because its default seed may be a developer's own process. */
function countWarnings(options = {}, member = {}) {
  const listeners = new Set();
  vi.spyOn(GwyhNode.prototype, 'request').mockRejectedValue(new Error('No answer.'));
  vi.spyOn(GwyhNode.prototype, 'on').mockImplementation((event, listener) => {
    if (event === 'up') listeners.add(listener);
    return () => listeners.delete(listener);
  });
  const lines = [];
  // Like the logger of Nest's testing module.
  const node = new GwyhNode({ logger: { log() {}, warn() {}, error: line => lines.push(line) }, ...options });
  for (const id of [`${node.id}-a`, `${node.id}-b`]) {
    for (const listener of listeners) listener({ id, zone: 'default', tags: {}, ...member });
  }
  return lines.filter(line => line.endsWith('[GWYH_CLUSTER_TEST_NOT_ISOLATED]')).length;
}

it.each(['JEST_WORKER_ID', 'VITEST_WORKER_ID', 'NODE_TEST_CONTEXT'])(
  'a node warns once that it has joined other processes, if %s is set',
  name => {
    vi.stubEnv('VITEST_WORKER_ID', undefined);
    expect(countWarnings()).toBe(0);
    vi.stubEnv(name, '1');
    expect(countWarnings()).toBe(1);
  },
);

it.each([
  ['seeds', { peers: ['127.0.0.1:7000'] }],
  ['cluster', { cluster: 'orders-test' }],
  ['key', { keys: [`hex:${'0123456789abcdef'.repeat(4)}`] }],
  ['network', { network: new VirtualNetwork() }],
])('a test that has chosen its %s draws no warning', (_name, options) => {
  expect(countWarnings(options)).toBe(0);
});

it('neither a tool nor a node of the same process draws a warning', () => {
  const { id } = new GwyhNode({ peers: [] });
  expect([countWarnings({}, { zone: GWYH_VISITOR }), countWarnings({}, { id })]).toEqual([0, 0]);
});
