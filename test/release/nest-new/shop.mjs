import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { after } from 'node:test';
import { createGunzip } from 'node:zlib';
import { until } from '../../system/orm/instances.mjs';
import { killAll, run, start } from '../../support/package-commands.mjs';

/** Starts two instances of the project in the working directory. `@nestjs/observe` reports to a mock on loopback. */
export async function startShop(variables = {}) {
  const reports = [];
  const collector = createServer(async (request, response) => {
    reports.push(await text(request.pipe(createGunzip())));
    response.end('{}');
  });
  await once(collector.listen(0, '127.0.0.1').unref(), 'listening');
  const env = {
    ...process.env,
    ...variables,
    OBSERVE_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
  };
  const instances = [await startInstance(3000, env), await startInstance(3001, env)];
  await until(async () => (await gwyh('members')).length === 2);
  after(killAll);
  return { instances, reports };
}

async function startInstance(port, env) {
  // With a key, a node does not look for a free port.
  const bind = env.GWYH_KEYS && { GWYH_BIND: `127.0.0.1:${port}` };
  const child = start(process.execPath, ['dist/main.js'], { env: { ...env, ...bind, PORT: port } });
  const instance = { child, url: `http://127.0.0.1:${port}`, log: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (instance.log += chunk));
  await until(() => {
    assert.equal(child.exitCode, null, `The application did not start:\n${instance.log}`);
    return fetch(instance.url).catch(() => false);
  });
  return instance;
}

/** Runs the command line. */
export async function gwyh(...args) {
  return JSON.parse(await run('node_modules/.bin/nestjs-gwyh', [...args, '--json'], {}));
}
