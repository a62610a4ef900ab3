import { request } from 'node:http';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { startDashboard } from '../../../lib/dashboard/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

const network = new VirtualNetwork();
const node = new GwyhNode({ network, logger: { log() {}, warn() {}, error() {} } });
const run = vi.fn<() => string>(() => 'done');
const origin = 'http://localhost:8000';
let dashboard;

beforeAll(async () => {
  await node.start();
  dashboard = await startDashboard(node, { actions: () => ({ run, fail: () => Promise.reject(new Error('no')) }) });
});
afterAll(() => dashboard.close());

it.each([
  ['GET /snapshot', {}, 200],
  ['GET /snapshot', { host: 'localhost.example' }, 403],
  ['GET /snapshot', { origin: 'http://localhost:8001' }, 403],
  ['GET /style.css', {}, 200],
  ['GET /..%2fserver.ts', {}, 404],
  ['GET /action?label=run', {}, 404],
  ['POST /action?label=run', {}, 403],
  ['POST /action?label=run', { origin: 'null' }, 403],
  ['POST /action?label=run', { origin }, 200],
  ['POST /action?label=constructor', { origin }, 404],
  ['POST /action?label=fail', { origin }, 500],
])('answers %s and %j with %i', async (line, headers, status) => {
  run.mockClear();
  const [method, path] = line.split(' ');
  const options = {
    method,
    path: new URL(dashboard.url).pathname + path.slice(1),
    headers: { host: 'localhost:8000', ...headers },
  };
  const response = await new Promise(resolve => request(dashboard.url, options, resolve).end());
  expect(response.resume().statusCode).toBe(status);
  expect(run).toHaveBeenCalledTimes(method === 'POST' && status === 200 ? 1 : 0);
});

it('answers nothing without its token, which differs with each start', async () => {
  run.mockClear();
  const other = await startDashboard(node);
  await other.close();
  const { origin, pathname } = new URL(dashboard.url);
  expect(pathname).toMatch(/^\/[0-9a-f]{32}\/$/);
  for (const base of ['/', `${pathname.slice(0, -2)}/`, new URL(other.url).pathname]) {
    for (const [method, path] of [
      ['GET', ''],
      ['GET', 'snapshot'],
      ['POST', 'probe'],
      ['POST', 'action?label=run'],
    ]) {
      const response = await fetch(origin + base + path, { method, headers: { origin } });
      expect([response.status, await response.text()]).toEqual([403, expect.stringContaining('whole address')]);
    }
  }
  expect(run).not.toHaveBeenCalled();
});

it('adds the final slash, but only to the right token', async () => {
  const bare = dashboard.url.slice(0, -1);
  expect(await fetch(bare)).toMatchObject({ status: 200, url: dashboard.url });
  for (const wrong of [bare.slice(0, -1), `${bare}0`]) expect((await fetch(wrong)).status).toBe(403);
});

it('names the fix for a port in use', async () => {
  await expect(startDashboard(node, { port: Number(new URL(dashboard.url).port) })).rejects.toThrow(/another port/);
});
