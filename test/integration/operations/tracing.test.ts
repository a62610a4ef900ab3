import { expect, it } from 'vitest';
import { eventually, startCluster } from './instances.js';

it('an event and a request form one trace across two processes', async () => {
  const [a, b] = await startCluster([{ TRACING: '1' }, { TRACING: '1' }]);
  await a('checkout');
  await eventually(async () => expect(await a('spans')).toContainEqual(expect.objectContaining({ name: 'send tick' })));
  await eventually(async () => expect(await b('spans')).toHaveLength(2));
  const spans = [...(await a('spans')), ...(await b('spans'))];
  expect(new Set(spans.map(span => span.traceId)).size).toBe(1);
  const parents = spans.map(({ name, parentId }) => [name, spans.find(span => span.spanId === parentId)?.name]);
  expect(Object.fromEntries(parents)).toEqual({
    checkout: undefined,
    'send tick': 'checkout',
    'process tick': 'send tick',
    'send ping': 'checkout',
    'process ping': 'send ping',
  });
});
