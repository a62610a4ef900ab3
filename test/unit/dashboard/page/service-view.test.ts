import { describe, expect, it } from 'vitest';
import { attributes, cells, find, findAll, openPage, runScript, setSize, text, texts } from './open-page.js';
import { cache, delivery, fail, figures, flow, service, warn } from './views.js';

const LONG = 'notifications-for-customers';
const open = (services, rest = {}) => openPage('#services', { services, ...rest });
const named = (...names) => names.map(name => service(name));
const isHidden = (...selectors) => selectors.map(selector => find(selector).hidden);

it('an empty cluster has no services, and no tables of their problems', async () => {
  await open([]);
  expect(text('#service-name')).toBe('No services');
  expect(isHidden('#error-list', '#delivery-table', '#internal-choice')).toEqual([true, true, true]);
  expect(find('#frame').getAttribute('style')).toBeNull();
});

it('lists each service with its problems, rates and errors', async () => {
  const rates = {
    handled: figures({ perSecond: 5, errorRatio: 0.1 }),
    sent: figures({ perSecond: 7, errorRatio: 0.5 }),
  };
  const replicas = ['a', 'b'].map(id => ({ id, name: id }));
  const problems = [fail('1 down'), warn('1 slow')];
  const services = [
    service('shop', { ...rates, replicas, healthy: 1, problems }),
    service('cron', { ...rates, side: 'sent', problems: [warn('1 silent')] }),
    service(LONG),
  ];
  await open(services, { internalPatterns: 2 });
  expect(cells('#service-list tr')).toEqual([
    ['shop', '1 down\n1 slow', '1 of 2', '5', '7', '10 %'],
    ['cron', '1 silent', '0 of 0', '5', '7', '50 %'],
    ['notificat…-customers', 'ok', '0 of 0', '–', '–', '–'],
  ]);
  expect(attributes('#service-list td:first-child', 'title')).toEqual(['shop', 'cron', LONG]);
  expect(attributes('#service-list td:nth-child(2)', 'data-state')).toEqual(['down', 'suspect', 'up']);
  expect(attributes('#service-list tr', 'data-level')).toEqual(['fail', 'warn', 'ok']);
  expect(texts('#service-problems li')).toEqual(['1 down', '1 slow']);
  expect(attributes('#service-problems li', 'data-level')).toEqual(['fail', 'warn']);
  expect([text('#internal-count'), ...isHidden('#internal-choice')]).toEqual(['Show 2 internal patterns', false]);
});

describe('the selection', () => {
  it('is the first service until the user clicks a box, and again when that service has gone', async () => {
    const page = await open(named('b', 'a', 'c'));
    expect(text('#service-name')).toBe('b');
    find('#boxes [data-key=c] b').click();
    find('#boxes').click();
    expect(text('#service-name')).toBe('c');
    expect(attributes('#boxes button', 'aria-pressed')).toEqual(['false', 'false', 'true']);
    expect(attributes('#service-list tr', 'aria-current')).toEqual(['false', 'false', 'true']);
    expect(attributes('#service-list tr', 'tabindex')).toEqual(['-1', '-1', '0']);
    await page.show({ services: named('a', 'b') });
    expect([text('#service-name'), ...texts('#service-list td:first-child')]).toEqual(['a', 'a', 'b']);
  });

  it('follows the arrow keys, Home and End, which do not scroll, and leaves other keys to the browser', async () => {
    const page = await open(named('a', 'b', 'c', 'd'));
    find('#service-list tr').focus();
    const keys = ['ArrowDown', 'End', 'ArrowDown', 'ArrowUp', 'Tab', 'Home'];
    const outcomes = keys.map(key => `${page.press(key) ? 'passed' : 'taken'} ${text('#service-name')}`);
    expect(outcomes).toEqual(['taken b', 'taken d', 'taken d', 'taken c', 'passed c', 'taken a']);
  });

  it('keeps the focus when its row moves', async () => {
    const page = await open(named('a', 'b', 'c'));
    const row = find('#service-list [data-key=c]');
    row.focus();
    await page.show({ services: named('c', 'a', 'b') });
    expect(texts('#service-list td:first-child')).toEqual(['c', 'a', 'b']);
    expect(document.activeElement === row).toBe(true);
  });
});

const error = (ageMs, eventId) => ({ name: 'TypeError', message: 'no', replica: 'shop-1', ageMs, eventId });

it('lists the patterns, and their last errors with the newest first', async () => {
  const busy = figures({ perSecond: 9, errorRatio: 0.25, backlog: 3, meanMs: 20, p99Ms: 1_500 });
  const patterns = [
    {
      kind: 'event',
      direction: 'handled',
      pattern: 'paid',
      queue: 'mail',
      figures: busy,
      lastError: error(61_000, 'e1'),
    },
    { kind: 'request', direction: 'handled', pattern: 'price' },
    { kind: 'event', direction: 'sent', pattern: 'sold' },
    { kind: 'request', direction: 'sent', pattern: 'pay', lastError: error(60_000) },
  ];
  await open([service('shop', { patterns })]);
  const unknown = Array(5).fill('–');
  expect(cells('#patterns tr')).toEqual([
    ['handles', 'paid (queue mail)', '9', '25 %', '3', '20 ms', '1.5 s'],
    ['serves', 'price', ...unknown],
    ['emits', 'sold', ...unknown],
    ['sends', 'pay', ...unknown],
  ]);
  expect(cells('#errors li')).toEqual([
    ['TypeError: no', 'sends pay · 60 s ago on shop-1', ''],
    ['TypeError: no', 'handles paid (queue mail) · 61 s ago on shop-1', 'e1'],
  ]);
  expect(findAll('#errors li').map(item => item.className)).toEqual(['', 'old']);
  expect(isHidden('#error-list')).toEqual([false]);
});

it('lists the waiting and lost events that the service emits, is sent or handles', async () => {
  const busiestKey = { key: 'user 7', waiting: 4 };
  const deliveries = [
    delivery({ service: 'bank', queue: 'q', waiting: 2, waitingForKey: 2, oldestMs: 9_000, retrying: 1 }),
    delivery({ from: 'cron', service: 'shop', waitingForKey: 5, oldestMs: 3_000, busiestKey }),
    delivery({ from: 'cron', queue: 'q', handledBy: ['shop'], retrying: 6, givenUp: { expired: 2, failed: 1 } }),
    delivery({ unhandled: 3 }),
    delivery({ from: 'cron', service: 'bank', handledBy: ['bank'], waiting: 1 }),
  ];
  await open(named('shop'), { deliveries });
  expect(cells('#deliveries tr')).toEqual([
    ['paid\nshop → bank, queue q', '2', '2', '9 s', '1', '0'],
    ['paid\ncron → shop\n4 wait for key "user 7"', '0', '5', '3 s', '0', '0'],
    ['paid\ncron → queue q', '0', '0', '–', '6', '2 given up (expired)\n1 given up (failed)'],
    ['paid\nshop → nobody', '0', '0', '–', '0', '3 unhandled'],
  ]);
  expect(isHidden('#delivery-table')).toEqual([false]);
});

const replica = (name, own) => ({ id: `id-${name}`, name, zone: 'eu', ...own });
const bars = () => findAll('#replicas td:last-child').map(cell => cell.style.getPropertyValue('--bar'));

it('lists the replicas with their worst problem, and compares their latencies with the slowest', async () => {
  const cacheProblem = warn('cache behind');
  const replicas = [
    replica('a', {
      problem: fail('failing'),
      cacheProblem,
      sent: figures({ perSecond: 8, errorRatio: 0.5, open: 2, meanMs: 40 }),
    }),
    replica('b', { version: '1.2.0', cacheProblem, sent: figures({ meanMs: 10 }), handled: figures({ meanMs: 900 }) }),
    replica('c'),
  ];
  const page = await open([service('cron', { replicas, side: 'sent' })]);
  expect(cells('#replicas tr')).toEqual([
    ['a', 'failing', '8', '50 %', '2', '40 ms'],
    ['b', 'cache behind', '0', '0 %', '0', '10 ms'],
    ['c', 'ok', '–', '–', '–', '–'],
  ]);
  expect(attributes('#replicas tr', 'data-level')).toEqual(['fail', 'warn', 'ok']);
  expect(attributes('#replicas td:first-child', 'title')).toEqual(['a\neu\nid-a', 'b\neu\n1.2.0\nid-b', 'c\neu\nid-c']);
  expect(bars()).toEqual(['100%', '25%', '0%']);
  await page.show({ services: [service('cron', { replicas: [replica('c')] })] });
  expect(bars()).toEqual(['0%']);
});

const paths = field => attributes(`#charts [data-chart=${field}] path`, 'd');

it('charts the history from zero to its largest value, with gaps, beside the current figures', async () => {
  const history = [
    { x: 0, perSecond: 0, errorRatio: 0, finishedPerSecond: 2, emittedPerSecond: 10 },
    { x: 0.25, perSecond: 20, errorRatio: 0 },
    { x: 1, perSecond: 4, errorRatio: 0, isAfterGap: true },
  ];
  const workload = { backlog: 6, finishedPerSecond: 1, emittedPerSecond: 3 };
  await open([service('shop', { history, workload, handled: figures({ perSecond: 4, meanMs: 12, backlog: 1 }) })]);
  expect(cells('#charts figcaption')).toEqual([
    ['Per second', '', '4', 'max 20'],
    ['Errors', '', '0 %', ''],
    ['Mean latency', '', '12 ms', ''],
    ['Backlog', '', '6', ''],
    ['Events per second', '3 emitted', '1 finished', 'max 10'],
  ]);
  // The area, the curve and the compared curve. Zero lies at 97, and the largest value at 12.
  const rate = ['M0.0 97.0L25.0 12.0V100H0.0zM100.0 80.0V100H100.0z', 'M0.0 97.0L25.0 12.0h0M100.0 80.0h0'];
  expect(paths('perSecond')).toEqual([...rate, '']);
  expect(paths('errorRatio')[1]).toBe('M0.0 97.0L25.0 97.0h0M100.0 97.0h0');
  expect(paths('meanMs')).toEqual(['', '', '']);
  expect(paths('finishedPerSecond').slice(1)).toEqual(['M0.0 80.0h0', 'M0.0 12.0h0']);
  expect(attributes('#boxes path', 'd')).toEqual(rate);
});

const placeOf = ({ style }) => [style.left, style.top, style.width, style.height].join(' ');
const places = () => findAll('#boxes button, #flows p').map(placeOf);

describe('the graph', () => {
  it('has a box for each service in the order of the names, with its health, traffic, caches and problems', async () => {
    const rates = { handled: figures({ perSecond: 5, meanMs: 12 }), sent: figures({ perSecond: 7 }) };
    const replicas = ['a', 'b'].map(id => ({ id, name: id }));
    const services = [
      service('shop', { ...rates, replicas, healthy: 1, problems: [fail('1 down'), warn('slow')] }),
      service('cron', { ...rates, side: 'sent' }),
      service(LONG),
    ];
    const page = await open(services);
    await page.show({ services, caches: [cache('shop', { figures: { hitRatio: 0.5 } })] });
    expect(cells('#boxes button')).toEqual([
      ['cron', '0 of 0 healthy', 'out 7/s', '', '', ''],
      ['notifica…ustomers', '0 of 0 healthy', 'no figures', '', '', ''],
      ['shop', '1 of 2 healthy', 'in 5/s · 12 ms', 'cache: 50 % hits', '1 downslow', ''],
    ]);
    expect(attributes('#boxes button', 'title')).toEqual(['cron', LONG, 'shop\n1 down\nslow']);
    expect(attributes('#boxes button', 'data-level')).toEqual(['ok', 'ok', 'fail']);
  });

  it('labels each arrow, and draws it thicker with more traffic', async () => {
    const flows = [
      flow('c', 'a', { figures: figures({ perSecond: 1e6 }), patterns: ['orders.created.by.customer'] }),
      flow('a', 'b', { kind: 'event', patterns: ['paid', 'sold'] }),
      flow('b', 'c', { isFailing: true, figures: figures({ perSecond: 9, meanMs: 30, errorRatio: 0.5 }) }),
    ];
    await open(named('a', 'b', 'c'), { flows });
    expect(cells('#flows p')).toEqual([
      ['2 patterns', '0/s', ''],
      ['pay', '9/s · 30 ms', '50 % errors'],
      ['orders.c…customer', '1M/s', ''],
    ]);
    expect(attributes('#flows p', 'title').slice(0, 2)).toEqual(['a → b: paid, sold', 'b → c: pay']);
    for (const selector of ['#flows p', '#arrows path'])
      expect(findAll(selector).map(each => [...each.classList].join())).toEqual([
        'event,idle',
        'request,failing',
        'request',
      ]);
    expect(findAll('#arrows path').map(({ style }) => style.strokeWidth)).toEqual(['1.25px', '1.85px', '4px']);
  });

  it('has an arrowhead for each colour', async () => {
    await open([]);
    find('#heads').replaceChildren(find('#heads marker'));
    await runScript('service-graph');
    const heads = findAll('#heads marker[id]').map(head => `${head.id} ${head.classList} ${head.children.length}`);
    expect(heads).toEqual(['request-head request 1', 'event-head event 1', 'failing-head failing 1']);
  });

  it('draws only the failing arrows and those of the selected service, if there are more than 40', async () => {
    const names = [...'abcdefg'];
    const all = names.flatMap(from => names.map(to => flow(from, to, { isFailing: from + to === 'bc' })));
    const page = await open(named(...names), { flows: all.slice(0, 40) });
    expect(findAll('#arrows path')).toHaveLength(40);
    await page.show({ services: named(...names), flows: all.slice(0, 41) });
    const pairs = attributes('#flows p', 'title').map(title => title[0] + title[4]);
    expect(pairs.join(' ')).toBe('aa ab ac ad ae af ag ba bc ca da ea fa');
  });

  it('places the boxes, which grow with their content and shrink again', async () => {
    const page = await open(named('a', 'b'), { flows: [flow('b', 'a')] });
    setSize(find('#graph'), { offsetHeight: 200 });
    page.fire('resize');
    const small = ['380px 0px 200px 104px', '0px 0px 200px 104px', '234px 26px 112px 52px'];
    expect(places()).toEqual(small);
    expect(find('#arrows path').getAttribute('d')).toMatch(/^M200 52L.*L380 52$/);
    const box = find('#boxes button');
    let contentHeight = 150;
    Object.defineProperty(box, 'offsetHeight', { get: () => parseFloat(box.style.height) || contentHeight });
    page.fire('resize');
    expect(places()).toEqual(['380px 0px 200px 150px', '0px 23px 200px 104px', '234px 49px 112px 52px']);
    contentHeight = 60;
    page.fire('resize');
    expect(places()).toEqual(small);
  });

  it('runs in the direction that fits the window better, at 70 to 125 % of its size', async () => {
    // The graph measures 580 by 104, or 200 by 328. It leaves 32 pixels free.
    const page = await open(named('a', 'b'), { flows: [flow('a', 'b')] });
    const fit = (offsetWidth, offsetHeight) => {
      setSize(find('#graph'), { offsetWidth, offsetHeight });
      page.fire('resize');
      const { width, height } = find('#frame').style;
      return [find('#canvas').style.transform, ...[width, height].map(pixels => Math.round(parseFloat(pixels)))];
    };
    expect(fit(612, 300)).toEqual(['scale(1)', 580, 104]);
    expect(fit(300, 360)).toEqual(['scale(1)', 200, 328]);
    expect(fit(2_000, 2_000)).toEqual(['scale(1.25)', 725, 130]);
    expect(fit(100, 100)).toEqual(['scale(0.7)', 140, 230]);
  });
});
