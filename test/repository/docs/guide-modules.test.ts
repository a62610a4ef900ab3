import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { moduleOf } from '../../support/module-of.js';
import { KEYS } from '../../support/nodes/node-cluster.js';
import { read, readCompose, readKubernetes, readPm2 } from './deployment-files.js';
import { PAGES, ROOT } from './pages.js';

const HOST = '10.0.0.1';

/** The calls of `GwyhModule`'s methods in a code block. */
function registrationsIn(code) {
  return [...code.matchAll(/GwyhModule\.\w+\(/g)].map(({ index, 0: start }) => {
    let end = index + start.length;
    for (let depth = 1; depth > 0; end++) depth += { '(': 1, ')': -1 }[code[end]] ?? 0;
    return code.slice(index, end);
  });
}

/** For each different example of the guides, its page and its imports of `GwyhModule`, as JavaScript. */
const EXAMPLES = new Map(
  PAGES.filter(page => /^README|getting-started|guides/.test(page)).flatMap(page =>
    [...readFileSync(join(ROOT, page), 'utf8').matchAll(/^```(?:ts|diff)\b.*\r?\n([^]*?)^```/gm)]
      .map(([, code]) => registrationsIn(code).join(', '))
      .filter(calls => calls.includes('forRoot'))
      .map(calls => [calls.replace(/: ConfigService|<string>/g, ''), page]),
  ),
);

/** One container on a virtual network, with these variables. Every name in `GWYH_PEERS` resolves to it. */
function createContainer(environment) {
  const folder = mkdtempSync(join(tmpdir(), 'gwyh-keys-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'keys'), KEYS[0]);
  for (const [name, value] of Object.entries(environment))
    vi.stubEnv(name, name === 'GWYH_KEYS_FILE' ? join(folder, 'keys') : value);
  const seeds = environment.GWYH_PEERS?.split(',') ?? [];
  const network = new VirtualNetwork({ names: Object.fromEntries(seeds.map(seed => [seed.split(':')[0], [HOST]])) });
  network.newAddress = () => HOST;
  const onNetwork = (options = {}) => ({ ...(typeof options === 'string' ? { zone: options } : options), network });
  const module = {
    forRoot: options => GwyhModule.forRoot(onNetwork(options)),
    forRootAsync: options =>
      GwyhModule.forRootAsync({ ...options, useFactory: (...args) => onNetwork(options.useFactory(...args)) }),
    registerClients: clients => GwyhModule.registerClients(clients),
  };
  async function start(calls, ...others) {
    const evaluate = new Function('GwyhModule', 'ConfigModule', 'ConfigService', `return [${calls}]`);
    const imports = [...evaluate(module, ConfigModule, ConfigService), ...others];
    const app = await NestFactory.createApplicationContext(moduleOf({ imports }), {
      logger: false,
      abortOnError: false,
    });
    onTestFinished(() => network.until(app.close()));
    return app;
  }
  return { network, start };
}

it("finds the guides' modules", () => {
  expect(EXAMPLES.size).toBeGreaterThan(10);
  expect([...EXAMPLES.keys()].filter(calls => calls.includes('requests: true'))).not.toEqual([]);
});

describe.each([
  ['kubernetes.yaml', readKubernetes(read('kubernetes.yaml')).members[0].environment],
  ['compose.yaml', readCompose(read('compose.yaml')).members[0].environment],
  ['ecosystem.config.cjs', readPm2(read('ecosystem.config.cjs')).members[0].environment],
  ['a laptop', {}],
])('with the variables of %s', (_, environment) => {
  it.each([...EXAMPLES].map(([calls, page]) => [page, calls]))('a module of %s starts', async (_page, calls) => {
    const app = await createContainer(environment).start(calls);
    expect(app.get(GwyhNode).address).toMatchObject({
      address: environment.GWYH_KEYS_FILE ? HOST : '127.0.0.1',
      port: 6969,
    });
  });

  it('a script starts beside the application, and its invalidation arrives', async () => {
    const { network, start } = createContainer(environment);
    const cache = (await start('GwyhModule.forRoot()', GwyhCacheModule.forRoot())).get(GwyhCache);
    vi.stubEnv('GWYH_HANDLERS', 'none');
    const script = await start('GwyhModule.forRoot()', GwyhCacheModule.forRoot());
    // The first join flushes the cache, which would hide a lost invalidation.
    await network.run(5_000);
    await network.until(cache.wrap('price', () => 4));
    await network.until(script.get(GwyhCache).invalidate('price'));
    await network.until(script.close());
    expect(await network.until(cache.wrap('price', () => 5))).toBe(5);
  });
});
