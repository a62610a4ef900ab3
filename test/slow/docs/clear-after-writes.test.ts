import 'reflect-metadata';
import { ExecutionContextHost } from '@nestjs/core/helpers/execution-context-host.js';
import { defer, lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';
import { importExamples } from './import-examples.js';

const { ClearAfterWrites } = await importExamples('docs/guides/orms.md', text => text.split('## With every ORM')[0]);

it.each([
  { method: 'GET', outcome: 'reply', served: 'old' },
  { method: 'PUT', outcome: 'reply', served: 'new' },
  { method: 'POST', outcome: 'error', served: 'new' },
  { operation: 'query', outcome: 'reply', served: 'old' },
  { operation: 'subscription', outcome: 'reply', served: 'old' },
  { operation: 'mutation', outcome: 'reply', served: 'new' },
  { operation: 'mutation', outcome: 'error', served: 'new' },
])(
  "the ORM page's first step clears all caches after a request that may write: %j",
  async ({ method, operation, outcome, served }) => {
    const pair = await startPair();
    const readOnBoth = value => Promise.all([pair.a, pair.b].map(cache => cache.wrap('price', () => value)));
    async function route() {
      await readOnBoth('old');
      if (outcome === 'error') throw new Error('error');
      return 'reply';
    }
    const context = new ExecutionContextHost(method ? [{ method }] : [{}, {}, {}, { operation: { operation } }]);
    context.setType(method ? 'http' : 'graphql');
    const response = new ClearAfterWrites(pair.a).intercept(context, {
      handle: () => defer(route),
    });
    expect(await lastValueFrom(response).catch(error => error.message)).toBe(outcome);
    await pair.settle();
    expect(await readOnBoth('new')).toEqual([served, served]);
  },
);
