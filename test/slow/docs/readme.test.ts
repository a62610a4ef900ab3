import 'reflect-metadata';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { importExamples } from './import-examples.js';

const { AppModule, PricesService } = await importExamples('README.md');

it("the README's cache keeps a price until another instance changes it", async () => {
  const cluster = await createTestCluster(2, AppModule);
  onTestFinished(() => cluster.close());
  const [writer, reader] = cluster.apps.map(app => app.get(PricesService));

  expect(await reader.find('tea')).toBe(4);
  expect(cluster.apps[1].get(GwyhCache).has('price:tea')).toBe(true);

  await writer.change('tea', 5);
  await cluster.settle();
  expect(await reader.find('tea')).toBe(5);
});
