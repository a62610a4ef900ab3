import { describe, expect, it } from 'vitest';
import { namesOf, summarize } from '../../../lib/overview/index.js';
import { delivery, emits, handles, replica, sends, serves } from './observations.js';

const addressing = (id, service, count) =>
  replica(id, [emits({ count, broadcasts: 0 })], { deliveries: [delivery({ service, addressed: count })] });
const unmeasured = each => ({ ...each, rates: undefined });

const flowsOf = (...members) =>
  summarize(members).flows.map(({ from, to, kind, patterns, figures, isFailing }) =>
    [from, to, kind, patterns, figures.perSecond, ...(isFailing ? ['failing'] : [])].join(' '),
  );
const both = (id, count) => replica(id, [emits({ count: 100 }), handles({ count })]);

describe('flows', () => {
  const shop = replica('shop', [emits({ count: 100 })]);

  it('of requests are counted by their callers, and fail above 5 % errors', () => {
    const rows = [
      sends('bank', { pattern: 'pay', count: 60, errors: 6 }),
      sends('bank', { pattern: 'ask', count: 40 }),
    ];
    const caller = replica('shop', [...rows, sends('mail', { count: 100, errors: 5 }), sends(undefined, { count: 9 })]);
    expect(flowsOf(caller, replica('bank'), replica('mail'))).toEqual([
      'shop bank request ask,pay 10 failing',
      'shop mail request paid 10',
    ]);
  });

  it.each([
    ['a handler that keeps up', [handles({ count: 300 })], ['shop bank event paid 10']],
    ['a handler that gets fewer', [handles({ count: 30 })], ['shop bank event paid 3']],
    ['an idle handler', [handles()], ['shop bank event paid 0']],
    ['a failing handler', [handles({ count: 100, errors: 9 })], ['shop bank event paid 10 failing']],
    [
      'another handler that fails',
      [handles({ count: 100 }), handles({ pattern: 'sold', count: 9, errors: 9 })],
      ['shop bank event paid 10'],
    ],
    [
      'failing requests of that name',
      [handles({ count: 100 }), serves({ count: 9, errors: 9 })],
      ['shop bank event paid 10'],
    ],
    ['a wildcard', [handles({ pattern: '*', wildcards: true, count: 100 })], ['shop bank event paid 10']],
    ['an asterisk without wildcards', [handles({ pattern: '*', count: 100 })], []],
    ['another wildcard', [handles({ pattern: 'user.*', wildcards: true })], []],
    ['a request handler', [serves({ count: 100 })], []],
  ])('of events follow the handlers of a service with %s', (_, rows, flows) => {
    expect(flowsOf(shop, replica('bank', rows))).toEqual(flows);
  });

  it('do not link the rows that stand for all other patterns', () => {
    const pattern = '(other)';
    expect(flowsOf(replica('shop', [emits({ pattern, count: 9 })]), replica('bank', [handles({ pattern })]))).toEqual(
      [],
    );
  });

  it("have the emitter's rate while a replica has no figures", () => {
    const banks = [replica('bank-1', [handles({ count: 30 })]), unmeasured(replica('bank-2', [handles()]))];
    expect(flowsOf(shop, ...banks)).toEqual(['shop bank event paid 10']);
  });

  it('lead only to the service that the events were for', () => {
    const others = ['bank', 'mail'].map(id => replica(id, [handles({ count: 500 })]));
    expect(flowsOf(addressing('shop', 'bank', 40), ...others)).toEqual(['shop bank event paid 4']);
  });

  it('lead back to their service if it has other replicas, or handles its own events', () => {
    expect(flowsOf(both('shop', 0))).toEqual([]);
    expect(flowsOf(both('shop', 100))).toEqual(['shop shop event paid 10']);
    expect(flowsOf(both('shop-1', 0), both('shop-2', 0))).toEqual(['shop shop event paid 0']);
  });
});

const reporting = (id, ...rows) => replica(id, [], { deliveries: rows.map(delivery) });
const deliveriesOf = (...members) => summarize(members).deliveries;

describe('deliveries', () => {
  it('are added up over the running replicas, by pattern and recipient', () => {
    const row = { queue: 'q', waiting: 1, retrying: 2, givenUp: { failed: 3 } };
    const deliveries = deliveriesOf(
      reporting('shop-1', { ...row, pattern: 'sold' }, { ...row, oldestMs: 70 }, { queue: 'idle' }),
      reporting('shop-2', { ...row, oldestMs: 900 }),
      replica('shop-3', [], { state: 'down', deliveries: [delivery(row)] }),
      ...['shop-4', 'shop-5'].map(id => replica(id, [emits({ pattern: 'viewed', unhandled: 4 }), emits()])),
    );
    const base = { from: 'shop', handledBy: [], oldestMs: 0, unhandled: 0 };
    expect(deliveries).toEqual([
      { ...base, pattern: 'paid', queue: 'q', waiting: 2, retrying: 4, givenUp: { failed: 6 }, oldestMs: 900 },
      { ...base, ...row, pattern: 'sold' },
      { ...base, pattern: 'viewed', waiting: 0, retrying: 0, givenUp: {}, unhandled: 8 },
    ]);
  });

  it.each([{ waiting: 1 }, { waitingForKey: 1 }, { retrying: 1 }, { givenUp: { failed: 1 } }])(
    'are listed for %j',
    row => {
      expect(deliveriesOf(reporting('shop', row))).toMatchObject([row]);
    },
  );

  it('name the key with the most waiting, by count and age together', () => {
    const lines = [
      ['many', 50, 10],
      ['old', 1, 900],
      ['both', 6, 100],
      ['both', 4, 20],
    ];
    const members = lines.map(([key, waiting, oldestMs], i) =>
      reporting(`shop-${i}`, { waitingForKey: waiting, busiestKey: { key, waiting, oldestMs } }),
    );
    expect(deliveriesOf(...members)).toMatchObject([
      { waitingForKey: 61, busiestKey: { key: 'both', waiting: 10, oldestMs: 100 } },
    ]);
  });

  it.each([
    [{ queue: 'q' }, ['bank', 'rest']],
    [{ service: 'bank' }, ['bank']],
    [{ service: 'mail' }, ['mail']],
    [{ service: 'mail', queue: 'q' }, []],
    [{ service: 'price' }, []],
    [{ pattern: 'sold', queue: 'q' }, ['rest']],
    [{ pattern: '(other)', service: 'bank' }, ['bank']],
  ])('for %j are handled by %j', (row, handledBy) => {
    const rows = {
      bank: handles({ queue: 'q' }),
      mail: handles(),
      price: serves(),
      rest: handles({ pattern: '(other)', queue: 'q' }),
    };
    const workers = Object.entries(rows).map(([id, handler]) => replica(id, [handler]));
    expect(deliveriesOf(reporting('shop', { ...row, waiting: 1 }), ...workers)[0].handledBy).toEqual(handledBy);
  });
});

/** Emitted and finished events per second, by service. */
const workloadsOf = (...members) =>
  Object.fromEntries(
    summarize(members).services.map(({ name, workload }) => [
      name,
      [workload.emittedPerSecond, workload.finishedPerSecond],
    ]),
  );
const emitter = (id, count) => replica(id, [emits({ count })]);
const worker = (id, count, own = {}) => replica(id, [handles({ count, ...own })]);
const paused = id => replica(id, [emits({ count: 9 })], { before: [emits({ count: 9 })] });

describe('workloads', () => {
  it("add up a queue group's replicas, and share its work among the emitters", () => {
    const banks = ['bank-1', 'bank-2'].map(id => worker(id, 110, { queue: 'q', errors: 10 }));
    expect(workloadsOf(emitter('shop', 300), emitter('cron', 100), ...banks)).toEqual({
      bank: [40, 20],
      shop: [30, 15],
      cron: [10, 5],
    });
  });

  it('give an emitter the mean of the services that handle its events, and nothing without one', () => {
    const shop = replica('shop', [
      emits({ count: 100 }),
      emits({ pattern: 'sold', count: 10 }),
      sends('bank', { count: 70 }),
    ]);
    const mail = replica('mail', [handles({ count: 20 }), serves({ count: 70 })]);
    expect(workloadsOf(shop, worker('bank-1', 100), worker('bank-2', 60), mail)).toEqual({
      shop: [11, 5],
      bank: [10, 8],
      mail: [10, 2],
    });
  });

  it('count addressed events only for their service, and for each of its replicas', () => {
    const shop = addressing('shop', 'bank', 40);
    expect(workloadsOf(shop, worker('bank', 30), worker('mail', 0))).toEqual({
      shop: [4, 3],
      bank: [4, 3],
      mail: [0, 0],
    });
    expect(workloadsOf(addressing('bank-1', 'bank', 40), worker('bank-2', 40))).toEqual({ bank: [4, 4] });
  });

  it('count every matching pattern for a wildcard', () => {
    const shop = replica(
      'shop',
      ['user.a', 'user.b', 'paid'].map(pattern => emits({ pattern, count: 10 })),
    );
    expect(workloadsOf(shop, worker('bank', 20, { pattern: 'user.*', wildcards: true }))).toEqual({
      shop: [3, 2],
      bank: [2, 2],
    });
  });

  it('share the work on a backlog equally among emitters that have paused', () => {
    expect(workloadsOf(paused('shop'), paused('cron'), worker('bank', 80))).toEqual({
      bank: [0, 8],
      shop: [0, 4],
      cron: [0, 4],
    });
  });

  it.each([
    [
      'as its emitters report them',
      [delivery({ queue: 'q', waiting: 30, waitingForKey: 8, retrying: 2 })],
      { bank: 43, shop: 40, mail: 0 },
    ],
    ['as its members report them, if the emitters do not', [], { bank: 13, shop: 0, mail: 0 }],
  ])("count a queue group's waiting events once, %s", (_, deliveries, backlogs) => {
    const bank = replica('bank', [
      handles({ queue: 'q', backlog: 10 }),
      handles({ pattern: 'sold', backlog: 1 }),
      sends('mail', { backlog: 2 }),
    ]);
    const { services } = summarize([bank, replica('shop', [emits({ backlog: 500 })], { deliveries }), replica('mail')]);
    expect(Object.fromEntries(services.map(({ name, workload }) => [name, workload.backlog]))).toEqual(backlogs);
  });
});

const describePatterns = ({ patterns }) =>
  patterns.map(({ direction, pattern, figures }) => `${direction} ${pattern} ${figures?.perSecond}`);

it('a service has its handlers first, and figures once a replica has reported twice', () => {
  const rows = [emits({ count: 30 }), handles({ pattern: 'sold', count: 10 }), handles({ count: 10 })];
  const [waiting] = summarize([unmeasured(replica('shop', rows))]).services;
  expect(waiting).toMatchObject({ handled: undefined, sent: undefined, workload: undefined });
  expect(describePatterns(waiting)).toEqual(['handled paid undefined', 'handled sold undefined']);
  const [measured] = summarize([unmeasured(replica('shop-1', rows)), replica('shop-2', rows)]).services;
  expect(measured).toMatchObject({ handled: { perSecond: 2 }, sent: { perSecond: 3 } });
  expect(describePatterns(measured)).toEqual(['handled paid 1', 'handled sold 1', 'sent paid 3']);
});

it('a member is named by its tag, its host, its host and port, or its address', () => {
  const places = [
    { host: 'ash', tags: { name: 'db' } },
    { host: 'elm' },
    { host: 'oak' },
    { host: 'oak', address: '[::1]:7000' },
    {},
    { address: '10.0.0.2:7000' },
  ];
  const members = places.map((own, i) => replica(`shop-${i}`, [], { address: '10.0.0.1:6969', ...own }));
  expect([...namesOf(members).values()]).toEqual(['db', 'elm', 'oak:6969', 'oak:7000', '10.0.0.1', '10.0.0.2:7000']);
});
