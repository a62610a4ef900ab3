import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GWYH_VISITOR } from '../../../../../lib/runtime/index.js';
import { udpNetwork } from '../../../../../lib/runtime/network/udp-network.js';
import { describeProject, warnOfOtherProjects } from '../../../../../lib/runtime/requests/status/project-warning.js';

const OWN = describeProject(process.cwd());

/** A mock of a node with default settings, whose members answer with `answer`. */
function setUp({ zone = 'default', answer = 'blog', ...own } = {}) {
  const [listeners, warnings] = [new Set(), []];
  const node = {
    zone,
    tags: {},
    on: (_event, listener) => (listeners.add(listener), () => listeners.delete(listener)),
    request: vi.fn<() => unknown>(async () => ({ payload: Buffer.from(answer) })),
  };
  const serveReserved = vi.fn<() => void>();
  const logger = { warn: (_code, line) => warnings.push(line) };
  const settings = { cluster: 'default', network: udpNetwork, peers: [{ port: 6969 }], logger, ...own };
  warnOfOtherProjects(node, { serveReserved }, settings);
  const meet = async (id, memberZone = 'default') =>
    listeners.forEach(listener => listener({ id, zone: memberZone, tags: {} }));
  const askedBy = project => String(serveReserved.mock.calls[0][1]({ payload: Buffer.from(project) }));
  return { node, warnings, serveReserved, meet, askedBy };
}

it.each([
  ['blog', [expect.stringContaining('is in the same cluster: "blog".')]],
  [OWN, []],
])('a node asks the first instance that it meets for its project (%#)', async (answer, expected) => {
  const { node, warnings, meet } = setUp({ answer });
  await meet('tool', GWYH_VISITOR);
  for (const id of ['first', 'second']) await meet(id);
  expect(node.request.mock.calls).toEqual([
    ['project', Buffer.from(OWN), expect.objectContaining({ member: 'first' })],
  ]);
  expect(warnings).toEqual(expected);
});

it('a node that is asked names its project, and warns once of each of ten others', () => {
  const { warnings, askedBy } = setUp();
  expect(['blog', 'blog', OWN].map(askedBy)).toEqual([OWN, OWN, OWN]);
  expect(warnings).toHaveLength(1);
  for (let i = 0; i < 20; i++) askedBy(`project ${i}`);
  expect(warnings).toHaveLength(10);
});

it.each([
  ['has keys', { keys: [] }, 0],
  ['has a cluster name', { cluster: 'shop' }, 0],
  ['is on a virtual network', { network: {} }, 0],
  ['has only other seeds', { peers: [{ port: 7000 }, { name: 'provider' }] }, 1],
  ['is a tool', { zone: GWYH_VISITOR }, 1],
])('a node that %s asks nobody', async (_, options, handlers) => {
  const { node, serveReserved, meet } = setUp(options);
  await meet('first');
  expect([node.request.mock.calls.length, serveReserved.mock.calls.length]).toEqual([0, handlers]);
});

it.each([
  ['.git/HEAD', ''],
  ['pnpm-workspace.yaml', ''],
  ['package.json', '{ "name": "shop", "workspaces": [] }'],
])('the packages below a folder with %s are one project', (marker, content) => {
  const root = mkdtempSync(join(tmpdir(), 'gwyh-project-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const files = { 'package.json': '{ "name": "shop" }', 'api/package.json': '{ "name": "api" }', [marker]: content };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  }
  expect(describeProject(join(root, 'api'))).toBe(`shop in ${root}`);
});
