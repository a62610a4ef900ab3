import { expect, it, vi } from 'vitest';

// Each test loads its own copy of the module, which keeps its facts for the whole process.

it.each([
  [
    'async options',
    { hasAsyncOptions: true },
    { hasCacheDecorator: true },
    () => import('../../../lib/shared/options-providers.js?async'),
  ],
  [
    'a cache decorator',
    { hasCacheDecorator: true },
    { hasAsyncOptions: true },
    () => import('../../../lib/shared/options-providers.js?cache'),
  ],
])("Nest's injector is not watched for %s alone", async (_, first, second, load) => {
  const { noteSetup } = await load();
  const watch = vi.fn<() => void>();
  const counts = [{ lookup: { watch } }, first, second].map(fact => (noteSetup(fact), watch.mock.calls.length));
  expect(counts).toEqual([0, 0, 1]);
});

it('each provider of async options is examined once', async () => {
  const own = await import('../../../lib/shared/options-providers.js?providers');
  const module = { providers: [...'ab'].map(provide => ({ provide, useFactory() {} })) };
  for (const token of 'ab') own.noteOptionsProvider(module, token);
  expect([own.takeOptionsProviders(), own.takeOptionsProviders()]).toEqual([
    [...'ab'].map(token => ({ module, token })),
    [],
  ]);
  expect(own.optionsProviders.hasAsyncOptions).toBe(true);
});
