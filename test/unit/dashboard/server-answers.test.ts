import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { startDashboard } from '../../../lib/dashboard/index.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

afterEach(() => vi.restoreAllMocks());

async function open(options = {}) {
  const cluster = new NodeCluster();
  const { node } = await cluster.start();
  const dashboard = await startDashboard(node, options);
  onTestFinished(dashboard.close);
  const ask = async (method, path) => {
    const headers = { origin: new URL(dashboard.url).origin };
    const response = await new Promise((resolve, reject) =>
      request(dashboard.url + path.slice(1), { method, headers, agent: false }, resolve)
        .on('error', reject)
        .end(),
    );
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  const snapshot = async (query = '') => JSON.parse((await ask('GET', `/snapshot${query}`)).body);
  return { cluster, node, dashboard, ask, snapshot };
}

it('serves the page with its types and its security policy, and only for GET', async () => {
  const { ask } = await open();
  const { headers, body } = await ask('GET', '/');
  expect(body).toContain('<title>nestjs-gwyh</title>');
  expect(headers).toMatchObject({ 'content-type': 'text/html; charset=utf-8', 'cache-control': 'no-store' });
  expect(headers['content-security-policy']).toContain("default-src 'self'");
  expect((await ask('GET', '/style.css')).headers['content-type']).toBe('text/css; charset=utf-8');
  expect((await ask('GET', '/absent.js')).status).toBe(404);
  expect((await ask('POST', '/style.css')).status).toBe(404);
});

it('leaves out internal patterns only if the page asks for that', async () => {
  const { cluster, node, snapshot } = await open();
  node.serve('gwyh:a', () => {});
  await snapshot();
  await cluster.pass(100);
  const patternsOf = async query => (await snapshot(query)).services[0].patterns.map(({ pattern }) => pattern);
  expect([await patternsOf(''), await patternsOf('?internal=hidden')]).toEqual([['gwyh:a'], []]);
});

it('runs the action of the named member, and answers with its text', async () => {
  const { ask } = await open({ actions: id => ({ Stop: async () => `Stopped ${id}.`, Mute() {} }) });
  expect(await ask('POST', '/action?member=a&label=Stop')).toMatchObject({ status: 200, body: 'Stopped a.' });
  expect(await ask('POST', '/action?member=a&label=Mute')).toMatchObject({ status: 200, body: '' });
});

it('sends a probe for the page and for the application', async () => {
  const { cluster, node, ask, dashboard, snapshot } = await open();
  const [other] = await cluster.add(1);
  await cluster.outcome(dashboard.probe(other.id));
  expect((await snapshot()).probe.originId).toBe(other.id);
  const posting = ask('POST', `/probe?member=${node.id}`);
  await expect.poll(() => cluster.pass(50).then(snapshot)).toMatchObject({ probe: { originId: node.id } });
  expect(await posting).toMatchObject({ status: 200, body: '' });
});

it.each([false, true])(
  'with background %s, asks members without a page, and never after it has closed',
  async background => {
    const status = vi.spyOn(GwyhInspector.prototype, 'status');
    const { cluster, node, dashboard } = await open({ background });
    await expect(startDashboard(node, { background, port: Number(new URL(dashboard.url).port) })).rejects.toThrow(
      'EADDRINUSE',
    );
    await cluster.pass(2_000, 500);
    await dashboard.close();
    await cluster.pass(10_000, 1_000);
    expect(status).toHaveBeenCalledTimes(Number(background));
  },
);

it('closes although an action never ends', async () => {
  let onRun;
  const running = new Promise(resolve => (onRun = resolve));
  const { ask, dashboard } = await open({ actions: () => ({ Hang: () => new Promise(() => onRun()) }) });
  const outcome = ask('POST', '/action?label=Hang').catch(error => error.code);
  await running;
  await dashboard.close();
  expect(await outcome).toBe('ECONNRESET');
});
