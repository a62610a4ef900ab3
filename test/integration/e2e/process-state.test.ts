// What the library does once for a whole process needs a process of its own.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const IMPORTS = `
  import { Controller } from '@nestjs/common';
  import { Injector } from '@nestjs/core/injector/injector.js';
  import { NestFactory } from '@nestjs/core';
  import { EventPattern, MessagePattern } from '@nestjs/microservices';
  import { GwyhClientProxy, GwyhModule, GwyhNode } from 'nestjs-gwyh';
  import { GwyhCache, GwyhCached, GwyhKeyvStore } from 'nestjs-gwyh/cache';
  import { createTestCluster, VirtualNetwork } from 'nestjs-gwyh/testing';
  const decorate = (decorator, { prototype }) =>
    decorator(prototype, 'run', Object.getOwnPropertyDescriptor(prototype, 'run'));`;

function run(program) {
  const args = ['--input-type=module', '--eval', IMPORTS + program];
  return promisify(execFile)(process.execPath, args, { cwd: join(import.meta.dirname, '../../..') });
}

const STEPS = {
  forRoot: 'GwyhModule.forRoot()',
  forRootAsync: 'GwyhModule.forRootAsync({ useFactory: () => ({}) })',
  decorator: "decorate(GwyhCached({ key: 'a' }), class { async run() {} })",
};

it.each([
  ['forRoot', 'decorator', 'forRootAsync'],
  ['forRoot', 'forRootAsync', 'decorator'],
])("Nest's injector is patched only by the last of %s, %s and %s", async (...names) => {
  const steps = names.map(name => `${STEPS[name]}; console.log(Injector.prototype.resolveProperties !== original);`);
  const { stdout } = await run(`const original = Injector.prototype.resolveProperties; ${steps.join('')}`);
  expect(stdout.match(/true|false/g)).toEqual(['false', 'false', 'true']);
});

it.each([
  ['a running request handler', 'MessagePattern', "send('a', 1).subscribe()", 1],
  ['a running event handler', 'EventPattern', "emit('a', 1)", 1],
  ['no running handler', 'EventPattern', "emit('b', 1)", 0],
])('an exit during the shutdown, with %s, is logged accordingly', async (_state, decorator, call, lines) => {
  const { stderr } = await run(`
    class Orders { run() { return new Promise(() => {}); } }
    decorate(${decorator}('a'), Orders);
    Controller()(Orders);
    const imports = [GwyhModule.forRoot({ requests: true, deliverToSelf: true })];
    const root = { module: class {}, imports, controllers: [Orders] };
    const { apps } = await createTestCluster(2, () => NestFactory.createApplicationContext(root, { logger: false }));
    apps[0].get(GwyhClientProxy).${call};
    setTimeout(() => {
      for (const app of apps) void app.close();
      setImmediate(() => process.exit());
    }, 200);`);
  expect(stderr.match(/GWYH_SHUTDOWN_INTERRUPTED/g) ?? []).toHaveLength(lines);
});

it.each([
  ['beside a cache', 'new GwyhCache(other);', '', ['without leaving']],
  ['after close()', 'new GwyhCache(other);', 'await node.close();', []],
  ['with the only cache', 'new GwyhCache(node);', '', []],
  [
    'with unsent invalidations',
    'new GwyhCache(other); const cache = new GwyhCache(node);',
    "for (let i = 0; i < 5_000; i++) void cache.invalidate('key:' + i);",
    ['with unsent'],
  ],
])('a process that exits %s is warned accordingly', async (_state, setUp, end, problems) => {
  const { stderr } = await run(`
    const options = { bind: '127.0.0.1:0', peers: [], logger: { log() {}, warn() {}, error() {} } };
    // It stands for another process.
    const other = new GwyhNode({ ...options, mutedWarnings: ['GWYH_SHUTDOWN_INTERRUPTED'] });
    await other.start();
    const node = new GwyhNode({ ...options, peers: ['127.0.0.1:' + other.address.port] });
    ${setUp}
    await node.start();
    await Promise.all([node.ready(), other.ready()]);
    // The request finds its handler in the profile that also lists the cache.
    other.serve('last', () => new Uint8Array());
    await node.request('last', new Uint8Array());
    ${end}
    process.exit();`);
  expect(stderr.match(/.*GWYH_.*/g) ?? []).toEqual(problems.map(text => expect.stringContaining(text)));
});
