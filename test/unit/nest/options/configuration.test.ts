import { inspect } from 'node:util';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished } from 'vitest';
import {
  GwyhClientProxy,
  GwyhHealthIndicator,
  GwyhModule,
  GwyhNode,
  GwyhRecordBuilder,
} from '../../../../lib/index.js';
import { resolveModuleSettings } from '../../../../lib/nest/options/gwyh.module-options.js';
import { makeKeyring } from '../../../../lib/runtime/config/cluster-keys.js';
import { MemoryLogger } from '../memory-logger.js';

const DIGITS = 'c7'.repeat(32);
const options = { keys: [`hex:${DIGITS}`], bind: '127.0.0.1:0', peers: '[]', logger: new MemoryLogger() };

class Factory {
  createGwyhOptions = () => options;
}

async function start(module = GwyhModule.forRoot(options)) {
  const app = await Test.createTestingModule({ imports: [module] }).compile();
  onTestFinished(() => app.close());
  return app.init();
}

/** All strings and byte arrays (as hex) that a logger could reach, including non-enumerable properties. */
function reachableText(root: unknown) {
  const values = new Set([root]);
  const texts = [];
  for (const value of values) {
    if (typeof value === 'string') texts.push(value);
    else if (value instanceof Uint8Array) texts.push(Buffer.from(value).toString('hex'));
    else if (value instanceof Map || value instanceof Set) for (const entry of value) values.add(entry);
    else if (typeof value === 'object' && value !== null) {
      for (const name of Reflect.ownKeys(value)) values.add(Object.getOwnPropertyDescriptor(value, name)!.value);
    }
  }
  return texts.join();
}

it.each([
  ['forRoot', GwyhModule.forRoot(options)],
  ['useFactory', GwyhModule.forRootAsync({ useFactory: async () => options })],
  ['useClass', GwyhModule.forRootAsync({ useClass: Factory })],
])('no key is reachable from an application configured with %s', async (_, module) => {
  const app = await start(module);
  const node = app.get(GwyhNode);
  const { id, ...derived } = (await makeKeyring('default', options.keys)).primary;
  const client = app.get(GwyhClientProxy);
  const text = reachableText([module, app, node, client, inspect(node), JSON.stringify([module, client])]);
  const secrets = [DIGITS, ...Object.values(derived).map(reachableText)];
  expect(secrets.filter(secret => text.includes(secret))).toEqual([]);
  expect(text.includes(`fingerprint ${id.slice(0, 8)}`)).toBe(true);
  expect(new Proxy(node, {}).members()).toEqual([]);
});

it('module options accept strings and variables', () => {
  const environment = { GWYH_GRACE_PERIOD_MS: '2s', GWYH_INHERIT_APP_CONFIG: 'yes' };
  expect(resolveModuleSettings({}, environment)).toMatchObject({ gracePeriodMs: 2_000, inheritAppConfig: true });
  expect(resolveModuleSettings({ gracePeriodMs: '0', inheritAppConfig: 'false' }, environment)).toMatchObject({
    gracePeriodMs: 0,
    inheritAppConfig: false,
  });
  expect(GwyhModule.forRoot({ isGlobal: 'false', heartbeat: { missed: '3' } }).global).toBe(false);
  expect(GwyhModule.forRootAsync({ isGlobal: 'no', useClass: Factory }).global).toBe(false);
});

it('method options accept strings', async () => {
  const health = (await start()).get(GwyhHealthIndicator);
  expect(['false', '', 'TRUE'].map(requireReady => health.check({ requireReady }).status)).toEqual([
    'up',
    'up',
    'down',
  ]);
  expect(new GwyhRecordBuilder(1).setZones('eu, us').build().zones).toEqual(['eu', 'us']);
});
