import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { ownApplication } from '../../../lib/runtime/config/application.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { describeProject } from '../../../lib/runtime/requests/status/project-warning.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

function createTree(files: Record<string, object>): string {
  const root = mkdtempSync(join(tmpdir(), 'projects-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), JSON.stringify(content));
  }
  return root;
}

afterEach(() => void vi.restoreAllMocks());

it('takes the services of one repository or workspace for one project', () => {
  const root = createTree({
    'repo/.git': {},
    'repo/orders/package.json': { name: 'orders' },
    'mono/package.json': { name: 'mono', workspaces: ['*'] },
    'mono/orders/package.json': { name: 'orders' },
    'shop/package.json': { name: 'shop' },
  });
  expect(['repo/orders', 'mono/orders', 'shop/dist'].map(path => describeProject(join(root, path)))).toEqual([
    join(root, 'repo'),
    `mono in ${join(root, 'mono')}`,
    `shop in ${join(root, 'shop')}`,
  ]);
});

// The default port, on a loopback address that no application on this machine is likely to use.
it.runIf(process.platform === 'linux').each([
  ['another project', ['shop', 'blog'], {}, [['blog'], ['shop']]],
  ['the same project', ['shop', 'shop'], {}, [[], []]],
  ['another project in a named cluster', ['shop', 'blog'], { cluster: 'dev' }, [[], []]],
])('a keyless node that meets %s', async (_, names, options, expected) => {
  const root = createTree({ 'shop/package.json': { name: 'shop' }, 'blog/package.json': { name: 'blog' } });
  // This reads the working directory once per process, which would use up one of the answers below.
  ownApplication();
  // The joining node reads its project first.
  vi.spyOn(process, 'cwd').mockReturnValueOnce(join(root, names[1])).mockReturnValueOnce(join(root, names[0]));
  const loggers = [new MemoryLogger(), new MemoryLogger()];
  const first = new GwyhNode({ ...options, bind: '127.0.0.77:6969', peers: [], logger: loggers[0] });
  const second = new GwyhNode({ ...options, bind: '127.0.0.77:0', peers: ['127.0.0.77:6969'], logger: loggers[1] });
  onTestFinished(async () => void (await Promise.all([second.close(), first.close()])));
  await Promise.all([first.ready(), second.ready()]);
  await vi.waitFor(() => expect([second.members().length, second.metrics().requestsPending]).toEqual([1, 0]), 5_000);
  const named = loggers.map(logger => logger.of('warn').map(line => /same cluster: "(\w+) in/.exec(line)?.[1]));
  expect(named).toEqual(expected);
  for (const line of loggers[0].of('warn')) expect(line).toContain('its own port');
});
