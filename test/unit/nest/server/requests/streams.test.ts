import { concat, lastValueFrom, NEVER, of, Subject, throwError } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { HandlerPipeline } from '../../../../../lib/nest/server/requests/handler-pipeline.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';
import { useVirtualTimers } from '../../../../support/nodes/virtual-timers.js';
import { startPair } from '../../servers.js';

it('an undefined reply is sent, unless it is the last before the completion', async () => {
  const streams = [
    of(undefined, 1, undefined),
    concat(
      of(undefined),
      throwError(() => 'No.'),
    ),
    concat(of(undefined), NEVER),
  ];
  const { cluster, client } = await startPair(server => server.addHandler('a', i => streams[i]));
  const replies = streams.map(() => []);
  replies.forEach((list, i) =>
    client.send('a', i).subscribe({ next: value => list.push(value), error: error => list.push(error) }),
  );
  await cluster.network.run(50);
  expect(replies).toStrictEqual([[undefined, 1], [undefined, 'No.'], [undefined]]);
});

it('a shutdown ends a stream at the age of half the grace period, but gives it a second, and waits for a first value', async () => {
  const { cluster, server, client, warnings } = await startPair(
    each => each.addHandler('a', hasValue => (hasValue ? concat(of(1), NEVER) : NEVER)),
    { gracePeriodMs: 3_000 },
  );
  const { network } = cluster;
  useVirtualTimers(network);
  const endedAt = [];
  for (const [hasValue, ms] of [
    [true, 1_500],
    [true, 0],
    [false, 10],
  ]) {
    lastValueFrom(client.send('a', hasValue, { timeoutMs: 60_000 })).catch(() => endedAt.push(network.now()));
    await network.run(ms);
  }
  const closedAt = network.now();
  void server.close();
  await network.run(3_100);
  expect(endedAt.map(at => at - closedAt)).toEqual([1_000, 1_500, 3_000].map(ms => expect.closeTo(ms, -2)));
  expect(warnings).toContainEqual(expect.stringContaining('1 request handlers are still running after 3000 ms'));
});

it('a shutdown warns of the handlers of a queue group that outlast the grace period', async () => {
  const { cluster, server, client, warnings } = await startPair(
    each => each.addHandler('a', ms => cluster.sleep(ms), true, { queue: 'g' }),
    { gracePeriodMs: 400 },
  );
  useVirtualTimers(cluster.network);
  for (const ms of [350, 900, 900]) client.emit('a', ms);
  await cluster.network.run(50);
  await cluster.outcome(server.close());
  expect(warnings[0]).toContain('2 handlers of queue groups are still running after 400 ms');
});

describe('the Observable of a handler that Nest has not wrapped, once nobody waits for it,', () => {
  it.each([
    ['ends at once if it has had a value', true, [undefined], 0],
    ['gets ten seconds for its first value', false, [undefined], 10_000],
    ['gets the shortest time that it was given', false, [500, undefined], 500],
  ])('%s', async (_, hasValue, limits, ms) => {
    const clock = new VirtualNetwork();
    const [pipeline, values] = [new HandlerPipeline(clock), new Subject()];
    const running = pipeline.run(values, { next() {} });
    if (hasValue) values.next(1);
    const startedAt = clock.now();
    for (const limitMs of limits) pipeline.abandon(limitMs);
    await clock.until(running);
    expect([clock.now() - startedAt, values.observed]).toEqual([ms, false]);
  });
});
