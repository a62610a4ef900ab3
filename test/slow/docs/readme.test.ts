import 'reflect-metadata';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NestFactory } from '@nestjs/core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createTestCluster } from '../../../lib/testing/index.js';
import { ROOT } from '../../repository/docs/pages.js';
import { importExamples } from './import-examples.js';

const COMMAND = /^\$ curl (?:-X (\w+) )?localhost:300(\d)(\S+)(?: -d (\S+))?(?: +# (loads )?(\d+).*)?$/gm;

it("the README's commands give the prices and loads that it shows, on two instances that share only files", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gwyh-readme-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const log = vi.spyOn(console, 'log').mockImplementation(() => {});
  onTestFinished(() => log.mockRestore());
  const inFolder = text => text.replace('`price-', () => `${JSON.stringify(join(folder, 'price-'))} + \``);
  // Each instance has its own copy of the example's variables, as a process would.
  const copies = [await importExamples('README.md', inFolder), await importExamples('README.md', inFolder)];
  const cluster = await createTestCluster(2, () => NestFactory.create(copies.pop().AppModule, { logger: false }));
  onTestFinished(() => cluster.close());
  for (const app of cluster.apps) await app.listen(0, '127.0.0.1');

  const commands = [...readFileSync(join(ROOT, 'README.md'), 'utf8').matchAll(COMMAND)];
  expect(commands).toHaveLength(5);
  for (const [command, method, instance, path, form, loads, price = ''] of commands) {
    await cluster.settle();
    log.mockClear();
    const body = form && new URLSearchParams(form);
    const response = await fetch((await cluster.apps[instance].getUrl()) + path, { method, body });
    expect([command, await response.text(), log.mock.calls.length]).toEqual([command, price, loads ? 1 : 0]);
  }
});
