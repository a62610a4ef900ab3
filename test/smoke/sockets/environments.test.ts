import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { handler } from '../../unit/nest/applications.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

const KEY = `hex:${'c7'.repeat(32)}`;
const alone = { bind: '127.0.0.1:0', peers: [] };
const QUIET = { logger: false, abortOnError: false };

afterEach(() => vi.unstubAllEnvs());

function createNode(options = {}) {
  const node = new GwyhNode({ logger: new MemoryLogger(), ...options });
  onTestFinished(() => node.close());
  return node;
}

describe('with NODE_ENV=production', () => {
  it('an application without a key can be created, but does not start', async () => {
    vi.stubEnv('NODE_ENV', 'production');
    const root = { module: class App {}, imports: [GwyhModule.forRoot(alone)] };
    const app = await NestFactory.create(root, QUIET);
    onTestFinished(() => app.close());
    await expect(app.init()).rejects.toThrow(/no key is set.*GWYH_KEYS.*keygen/);
  });

  it('the error does not advise npx, which may download another package of this name', async () => {
    vi.stubEnv('NODE_ENV', 'production');
    await expect(createNode(alone).start()).rejects.toThrow('Make a key with "nestjs-gwyh keygen"');
  });

  it('a node starts with a key, or on a virtual network', async () => {
    vi.stubEnv('NODE_ENV', 'production');
    const nodes = [
      createNode({ ...alone, keys: [KEY] }),
      new GwyhNode({ network: new VirtualNetwork(), logger: new MemoryLogger() }),
    ];
    for (const node of nodes) await node.start();
    expect(nodes.map(node => node.isRunning)).toEqual([true, true]);
  });
});

const context = root => NestFactory.createApplicationContext(root, QUIET);

async function start(create, { variable, decorator = MessagePattern, ...options } = {}) {
  vi.stubEnv('VITEST_WORKER_ID', undefined);
  vi.stubEnv('GWYH_HANDLERS', variable);
  const imports = [GwyhModule.forRoot({ ...alone, requests: true, logger: new MemoryLogger(), ...options })];
  const app = await create({ module: class App {}, imports, controllers: [handler(decorator('salaries'), () => 1)] });
  onTestFinished(() => app.close());
  await app.init();
  return app.get(GwyhNode).isRunning;
}

describe('outside a test runner, a module with a request handler', () => {
  it('does not start as an application context', async () => {
    await expect(start(context)).rejects.toThrow(/salaries.*GWYH_HANDLERS=none.*GWYH_HANDLERS=all/);
  });

  it.each([
    ['a script', context, { variable: 'none' }],
    ['a worker', context, { variable: 'all' }],
    ['a context with the option', context, { handlers: 'all' }],
    ['a context that has only event handlers', context, { decorator: EventPattern }],
    ['a context without "requests"', context, { requests: false }],
    ['an HTTP application', root => NestFactory.create(root, QUIET)],
    ['a microservice of another transport', root => NestFactory.createMicroservice(root, QUIET)],
    ['a testing module', root => Test.createTestingModule({ imports: [root] }).compile()],
  ])('starts as %s', async (_, create, options) => {
    expect(await start(create, options)).toBe(true);
  });
});

it('nodes with default settings meet only those of their own test worker', async () => {
  const [shop, office] = ['shop', 'office'].map(name => `${name}-${process.pid}`);
  const workers = [
    { JEST_WORKER_ID: '1', npm_package_name: shop },
    { JEST_WORKER_ID: '2', npm_package_name: shop },
    { JEST_WORKER_ID: '1', npm_package_name: office },
    { VITEST_WORKER_ID: '1', npm_package_name: shop },
    { VITEST_WORKER_ID: '2', npm_package_name: shop },
    { NODE_TEST_WORKER_ID: '1', npm_package_name: shop },
  ];
  const pairs = workers.map(variables => {
    for (const name of ['JEST_WORKER_ID', 'VITEST_WORKER_ID', 'NODE_TEST_WORKER_ID', 'npm_package_name'])
      vi.stubEnv(name, variables[name]);
    return [createNode(), createNode()];
  });
  await Promise.all(pairs.map(async ([first, second]) => first.start().then(() => second.ready())));

  expect(pairs.map(([, second]) => second.members().map(({ id }) => id))).toEqual(pairs.map(([first]) => [first.id]));
  expect(pairs.map(([first]) => first.address.port)).not.toContain(6969);
});
