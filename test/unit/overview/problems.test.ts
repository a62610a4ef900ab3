import { describe, expect, it } from 'vitest';
import { summarize } from '../../../lib/overview/index.js';
import { delivery, emits, handles, replica, sends, serves } from './observations.js';

/** Such as `shop fail: 1 down`. */
const problemsOf = (...members) =>
  summarize(members).services.flatMap(({ name, problems }) =>
    problems.map(({ level, text }) => `${name} ${level}: ${text}`),
  );

describe('a service', () => {
  it.each([
    ['5 % errors', [handles({ count: 100, errors: 5 })], []],
    ['two errors', [handles({ count: 10, errors: 2 })], ['fail: 20 % errors']],
    ['three errors', [handles({ count: 10, errors: 3 })], ['fail: failing handler for paid', 'fail: 30 % errors']],
    ['failing requests', [serves({ count: 10, errors: 3 })], ['fail: 30 % errors']],
    ['a backlog of 9 s', [handles({ count: 100, backlog: 90 })], []],
    ['a backlog of 10 s', [handles({ count: 100, backlog: 100 })], ['warn: too few workers for paid']],
    ['a backlog and no pace yet', [handles({ backlog: 100 })], []],
    [
      'a backlog behind a stuck handler',
      [handles({ count: 1, backlog: 100, stuck: 1 })],
      ['fail: stuck handler for paid'],
    ],
    ['failed emits', [emits({ count: 9, errors: 1 })], ['fail: loses paid']],
    ['events for nobody', [emits({ count: 9, unhandled: 1 })], ['warn: no handler for paid']],
    ['requests for nobody', [sends(undefined, { count: 1, errors: 1 })], ['fail: no member for paid']],
    ['requests that still wait for a member', [sends(undefined, { count: 1 })], []],
  ])('with %s', (_, rows, problems) => {
    expect(problemsOf(replica('shop', rows))).toEqual(problems.map(text => `shop ${text}`));
  });

  it('has the errors that its callers count, such as timeouts', () => {
    const caller = replica('shop', [sends('bank', { count: 100, errors: 40 })]);
    expect(problemsOf(caller, replica('bank', [serves({ count: 100, errors: 1 })]))).toEqual([
      'bank fail: 40 % errors',
    ]);
  });

  it('names why it loses events', () => {
    const deliveries = [delivery({ service: 'bank', givenUp: { expired: 1, failed: 1 } })];
    expect(problemsOf(replica('shop', [emits({ errors: 2 })], { deliveries }))).toEqual([
      'shop fail: loses paid (expired, failed)',
    ]);
  });

  it('shows its six worst problems of traffic once each, and those of its replicas too', () => {
    const rows = [...'abcde'].flatMap(pattern => [emits({ pattern, unhandled: 1 }), handles({ pattern, stuck: 1 })]);
    const lost = replica('shop-3', [], { state: 'down' });
    expect(
      problemsOf(replica('shop-1', [...rows, sends(undefined, { errors: 1 })]), replica('shop-2', rows), lost),
    ).toEqual([
      ...[...'abcde'].map(pattern => `shop fail: stuck handler for ${pattern}`),
      'shop fail: no member for paid',
      'shop fail: 1 down',
    ]);
  });

  it('comes first if it has a worse problem, as do its problems and its replicas', () => {
    const states = {
      'a-1': 'up',
      'c-1': 'suspect',
      'd-10': 'up',
      'd-2': 'up',
      'd-3': 'suspect',
      'd-4': 'down',
      'd-5': 'left',
      'b-1': 'up',
    };
    const members = Object.entries(states).map(([id, state]) =>
      replica(id, id === 'd-2' ? [emits({ unhandled: 1 })] : [], { state }),
    );
    const { services } = summarize(members.toReversed());
    expect(services.map(({ name, healthy }) => `${name} ${healthy}`)).toEqual(['d 2', 'c 0', 'a 1', 'b 1']);
    expect(services[0].problems.map(({ text }) => text)).toEqual(['1 down', 'no handler for paid', '1 suspect']);
    expect(services[0].replicas.map(({ id }) => id)).toEqual(['d-4', 'd-3', 'd-2', 'd-10']);
    expect(summarize(members).services[0].replicas).toEqual(services[0].replicas);
  });
});

const emitter = own => replica('shop', [], { deliveries: [delivery(own)] });
const worker = (own = {}) => replica('bank', [handles({ queue: 'q', count: 1_000, ...own })]);
const busyKey = (waiting, oldestMs = 10_000) => ({
  waitingForKey: waiting,
  busiestKey: { key: 'k', waiting, oldestMs },
});

describe('waiting events', () => {
  const old = { queue: 'q', oldestMs: 10_000 };
  const [BACKLOG, FEW, BUSY] = [
    'shop warn: backlog of paid',
    'bank warn: too few workers for paid',
    'bank warn: busy key "k" for paid',
  ];

  it.each([
    [{ queue: 'q', oldestMs: 1_999 }, []],
    [{ queue: 'q', oldestMs: 2_000 }, ['shop fail: absent queue group q for paid']],
    [{ service: 'mail', oldestMs: 2_000 }, ['shop fail: absent service mail for paid']],
    [{ service: 'bank', oldestMs: 2_000 }, ['shop fail: no handler for paid in bank']],
    [{ service: 'dead', oldestMs: 2_000 }, ['dead fail: 1 down', 'shop fail: absent service dead for paid']],
  ])('without a handler, as in %j, name who is absent', (own, problems) => {
    const dead = own.service === 'dead' ? [replica('dead', [handles()], { state: 'down' })] : [];
    expect(problemsOf(emitter({ waiting: 1, ...own }), replica('bank'), ...dead)).toEqual(problems);
  });

  it.each([
    ['are young', { ...old, waiting: 9, oldestMs: 9_999 }, { open: 2, backlog: 5 }, []],
    ['are old', { ...old, waiting: 9 }, { open: 2 }, [BACKLOG]],
    ['are no more than those that pause', { ...old, waiting: 2, retrying: 2 }, {}, []],
    ['pause in threes', { ...old, retrying: 3 }, {}, ['shop warn: retries paid']],
    ['lack slots', { ...old, waiting: 9 }, { open: 2, backlog: 1 }, [FEW, BACKLOG]],
    ['wait although no handler runs', { ...old, waiting: 9 }, { backlog: 1 }, [BACKLOG]],
    [
      'wait behind a stuck handler',
      { ...old, waiting: 9 },
      { open: 2, backlog: 1, stuck: 1 },
      ['bank fail: stuck handler for paid', BACKLOG],
    ],
    ['wait for one key', { ...old, waiting: 9, ...busyKey(5) }, { open: 2, backlog: 1 }, [BUSY, BACKLOG]],
    ['have waited briefly for one key', { ...old, ...busyKey(5, 9_999) }, {}, [BACKLOG]],
    [
      'lack slots, and half wait for one key',
      { ...old, waiting: 5, ...busyKey(5) },
      { open: 2, backlog: 2 },
      [FEW, BACKLOG],
    ],
    [
      'lack slots, and most wait for one key',
      { ...old, waiting: 4, ...busyKey(5) },
      { open: 2, backlog: 2 },
      [BUSY, FEW, BACKLOG],
    ],
  ])('that %s are judged by their cause', (_, own, handler, problems) => {
    expect(problemsOf(emitter(own), worker(handler))).toEqual(problems);
  });

  it("are not explained by the worker's other patterns", () => {
    const busy = { count: 1_000, open: 2, backlog: 2 };
    const bank = replica('bank', [handles(), handles({ ...busy, pattern: 'sold' }), emits(busy)]);
    expect(problemsOf(emitter({ service: 'bank', waiting: 9, oldestMs: 10_000 }), bank)).toEqual([BACKLOG]);
  });
});

const verdictsOf = (...members) =>
  summarize(members)
    .services.find(({ name }) => name === 'bank')
    .replicas.flatMap(({ id, problem }) => (problem ? `${id} ${problem.text}` : []));
/** The median of bucket 3 is 3.75 ms, of bucket 6 is 37.5 ms, and of bucket 7 is 75 ms. */
const timed = (bucket, own = {}) =>
  serves({ count: 10, latency: { buckets: [...Array(bucket).fill(0), 10], sumMs: 0 }, ...own });
const banks = (...rows) => rows.map((row, i) => replica(`bank-${i}`, [row]));
const growing = (id, row) => replica(id, [{ ...row, backlog: 2 }], { before: [{ ...row, backlog: 1 }] });
const caller = (reason?, zone = 'a', row = sends('bank', { count: 1 })) => ({ reason, zone, row });

describe('a replica', () => {
  it.each([
    ['takes 20 times as long', [timed(3), timed(7)], ['bank-1 slow']],
    ['is within four times the typical latency plus 10 ms', [timed(3), timed(6)], []],
    ['is as slow as most', [timed(7), timed(3), timed(7)], []],
    [
      'is slow among replicas that timed nothing',
      [serves({ count: 9 }), serves({ count: 9 }), timed(3), timed(7)],
      ['bank-3 slow'],
    ],
    ['has been slow only twice', [timed(3), timed(7, { count: 2 })], []],
    ['is slow at another pattern', [timed(3), timed(7, { pattern: 'report' })], []],
    ['waits long for its own requests', [timed(3), timed(7, { direction: 'sent' })], []],
    ['fails twice', [serves({ count: 9 }), serves({ count: 9, errors: 2 })], []],
    ['fails three times', [serves({ count: 9 }), serves({ count: 9, errors: 3 })], ['bank-1 failing']],
    ['fails in 5 %', [serves({ count: 100 }), serves({ count: 100, errors: 5 })], []],
    [
      'fails in 5 % beside one that fails in 6 %',
      [0, 0, 0, 5, 6].map(errors => serves({ count: 100, errors })),
      ['bank-4 failing'],
    ],
  ])('that %s is compared with the others', (_, rows, verdicts) => {
    expect(verdictsOf(...banks(...rows))).toEqual(verdicts);
  });

  it('is behind while the backlog of a handler grows', () => {
    expect(verdictsOf(growing('bank-0', serves()), growing('bank-1', sends('shop')))).toEqual(['bank-0 behind']);
  });

  it.each([
    ['one of three callers cannot reach', [caller('unreachable'), caller('slow'), caller()], ['bank unreachable']],
    ['two of three callers find slow', [caller('slow'), caller('slow'), caller()], ['bank slow']],
    ['one of two callers finds slow', [caller('slow'), caller()], []],
    ['the only caller in a zone finds slow', [caller('slow'), caller(undefined, 'b')], ['bank slow']],
    ['its only active caller finds slow', [caller('slow'), caller(undefined, 'a', sends('bank'))], ['bank slow']],
    [
      'is slow for one, while another calls elsewhere',
      [caller('slow'), caller(undefined, 'a', sends('mail', { count: 1 }))],
      ['bank slow'],
    ],
    ['fails in one zone and is slow in the next', [caller('failing'), caller('slow', 'b')], ['bank failing']],
  ])('that %s is judged by those reports', (_, callers, verdicts) => {
    const shops = callers.map(({ reason, zone, row }, i) =>
      replica(`shop-${i}`, [row], { zone, avoided: reason ? [{ id: 'bank', reason }] : [] }),
    );
    expect(verdictsOf(replica('bank'), ...shops)).toEqual(verdicts);
  });
});
