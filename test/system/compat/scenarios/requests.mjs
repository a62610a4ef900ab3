import assert from 'node:assert/strict';
import { inspect, isDeepStrictEqual } from 'node:util';
import { PAYLOADS, replyBody } from '../app/payloads.mjs';
import { eventually } from '../cluster.mjs';
import { CURRENT, RELEASE } from '../installations.mjs';

/** Requests that succeed, each with the `data` of its replies. */
export const echo = payload => {
  const { data, arrives = data } = PAYLOADS[payload];
  return { request: { kind: 'echo', payload }, replies: [arrives] };
};
export const stream = (count, bytes, kind = 'stream') => ({
  request: { kind, count, bytes },
  replies: Array.from({ length: count }, (_, i) => replyBody(i, bytes)),
});

let requestCount = 0;
const nextId = caller => `${caller.name}/request/${requestCount++}`;

/** Sends a request, checks its replies, and returns the instance that served it. */
export async function checkSend(cluster, caller, { request, replies }, options) {
  const id = nextId(caller);
  const { values, error } = await caller.call('send', id, request, options);
  const title = `${id} ${inspect(request)}`;
  assert.ok(error === undefined, `${title} failed: ${inspect(error)}`);
  const data = values.map(value => value.data);
  assert.ok(isDeepStrictEqual(data, replies), `${title} was answered with ${inspect(data).slice(0, 300)}`);
  const server = await eventually(() => {
    // An instance can answer before its start has ended, and reports its id only then.
    const found = cluster.all.find(node => node.id === values[0].server);
    assert.ok(found, `${title} was answered by the unknown instance ${values[0].server}`);
    return found;
  });
  await server.receives([id]);
  assert.equal(server.received.get(id).origin, caller.id);
  assert.equal(cluster.all.filter(({ received }) => received.has(id)).length, 1, `${title} ran more than once`);
  return server;
}

/** Asks all members. Each of `servers` must answer, unless it has begun to shut down. */
export async function checkSendAll(caller, servers, { request, replies }, options) {
  const id = nextId(caller);
  const results = await caller.call('sendAll', id, request, options);
  for (const server of servers) {
    const result = results.get(server.id);
    if (server.isStopping && result?.value === undefined) continue;
    assert.ok(
      isDeepStrictEqual([result?.value?.server, result?.value?.data], [server.id, replies.at(-1)]),
      `${server.name} answered ${id} ${inspect(request)} with ${inspect(result).slice(0, 300)}`,
    );
  }
}

/** The two versions call each other: every payload, streams, large replies, failures, cancellations. */
export async function requests(cluster) {
  const nodes = await cluster.add(
    ...[CURRENT, RELEASE].map(version => ({ version, zone: version, tags: { version } })),
  );
  const [current] = nodes;
  const mixture = [stream(2_000, 10), stream(10, 900_000), stream(5, 10, 'slowStream'), echo('large')];
  for (const [caller, server] of [nodes, nodes.toReversed()]) {
    const member = server.id;
    const send = (kind, options, id = nextId(caller)) => caller.call('send', id, { kind }, { member, ...options });
    const check = async (exchange, options = { member }) =>
      assert.equal((await checkSend(cluster, caller, exchange, options)).name, server.name);

    await eventually(() => checkSendAll(caller, nodes, echo('null')));
    await check(echo('null'), { tags: { version: server.version } });
    await check(echo('null'), { zones: [server.zone] });
    for (const payload of Object.keys(PAYLOADS)) await check(echo(payload));

    // All at once, so that small and large replies share the path.
    await Promise.all([...mixture, ...Array(100).fill(echo('objects'))].map(exchange => check(exchange)));
    const zones = [caller.zone, server.zone];
    for (const exchange of mixture) await checkSendAll(caller, [caller, server], exchange, { zones });

    assert.deepEqual(Object.values(await caller.call('readError', nextId(caller), { member })), [
      7,
      'RangeError',
      'too far',
    ]);

    const error = { code: 7, message: 'out of stock' };
    assert.deepEqual(await send('nothing'), { values: [] });
    assert.deepEqual(await send('failure'), { error });
    const failures = await caller.call('sendAll', nextId(caller), { kind: 'failure' }, { includeSelf: false });
    assert.deepEqual(failures, new Map(cluster.others(caller).map(({ id }) => [id, { error }])));

    const [unsubscribed, timedOut] = [nextId(caller), nextId(caller)];
    assert.deepEqual(await send('endless', { limit: 1 }, unsubscribed), { values: [{ server: member }] });
    assert.equal((await send('silent', { timeoutMs: 1_000 }, timedOut)).error?.name, 'GwyhTimeoutError');
    await server.receives([unsubscribed, timedOut].map(id => `${id}/cancelled`));
  }
  for (const exchange of mixture) await checkSendAll(current, nodes, exchange);
  const own = await current.call('readError', nextId(current), { member: current.id });
  assert.deepEqual(own, { code: 7, name: 'RangeError', message: 'too far' });
  return `${nodes.reduce((sum, { received }) => sum + received.size, 0)} requests`;
}
