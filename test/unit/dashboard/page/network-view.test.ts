import { describe, expect, it, vi } from 'vitest';
import { attributes, cells, find, openPage, setSize, text, texts } from './open-page.js';
import { member } from './views.js';

const PROBE = { originName: 'ash', sentAt: Date.now(), targets: 3, reached: 0, maxHops: 0 };
const open = (members, originId?) => openPage('#network', { members, probe: originId && { ...PROBE, originId } });
const named = (...names) => names.map(name => member(name));
const many = count => Array.from({ length: count }, (_, i) => member(`m${i}`));
const listed = () => texts('#members td:first-child');
const select = id => find(`#members [data-key="${id}"]`).focus();
const link = (id, roundTripMs = 1, lossShare = 0) => ({ id, roundTripMs, lossShare });
const from = (receivedFrom, hops = 1) => ({ arrival: { receivedFrom, hops } });

describe('the table of members', () => {
  it('has the state and the figures of each member', async () => {
    const name = 'checkout-7d9f8b6c5-x2k4q';
    const rates = { sentPerSecond: 1, receivedPerSecond: 2, missed: 3, sameZoneBytes: 4_000, crossZoneBytes: 5 };
    const problem = 'no answer';
    await open([member(name, rates), member('b', { problem }), member('a', { state: 'suspect', problem })]);
    expect(cells('#members tr')).toEqual([
      ['a', 'eu', 'suspect', ...Array(5).fill('–')],
      ['b', 'eu', 'no answer', ...Array(5).fill('–')],
      ['checkout-7d…-x2k4q', 'eu', 'up', '1', '2', '3', '4.0 kB', '5 B'],
    ]);
    expect(attributes('#members td:nth-child(3)', 'data-state')).toEqual(['suspect', 'unknown', 'up']);
    expect(attributes('#members td:first-child', 'title')[2]).toBe(`${name}\nshop`);
  });

  it('is sorted by state, zone, service and name, and has no visitors', async () => {
    await open([
      member('left', { state: 'left' }),
      member('a', { zone: 'us', service: 'bank' }),
      ...named('pod-10', 'pod-2'),
      member('z', { service: 'bank' }),
      member('tool', { isVisitor: true }),
      member('down', { state: 'down', zone: 'us' }),
    ]);
    expect(listed()).toEqual(['down', 'z', 'pod-2', 'pod-10', 'a', 'left']);
  });

  it('is filtered by name, state or fact in any case, and stays reachable with the Tab key', async () => {
    const page = await open([member('Ash'), member('elm', { tags: { role: 'db' } }), member('oak', { state: 'left' })]);
    const filter = value => (page.type('#filter', value), listed());
    expect([' aSH  ', 'role=db', 'left', 'pine'].map(filter)).toEqual([['Ash'], ['elm'], ['oak'], []]);
    filter('l');
    expect(attributes('#members tr', 'tabindex')).toEqual(['0', '-1']);
    expect(attributes('#members tr', 'aria-current')).toEqual(['false', 'false']);
    select('oak');
    expect(attributes('#members tr', 'tabindex')).toEqual(['-1', '0']);
    expect(attributes('#members tr', 'aria-current')).toEqual(['false', 'true']);
  });
});

describe('the selected member', () => {
  it('stays selected under a new name or after a restart, and no other takes its place when it has gone', async () => {
    const page = await open(named('a', 'b'));
    select('b');
    const selectedAmong = async (...members) => (
      await page.show({ members: [member('a'), ...members] }),
      text('#name')
    );
    expect(await selectedAmong(member('elm', { id: 'b' }))).toBe('elm');
    expect(await selectedAmong(member('elm', { id: 'restarted' }))).toBe('elm');
    expect(await selectedAmong(member('oak', { actions: ['Kill'] }))).toBe('elm is not a member now');
    expect([texts('#actions button'), find('#send-probe').disabled]).toEqual([[], true]);
  });

  it('is chosen by a tap on the map, which scrolls to its row, unless it is a visitor', async () => {
    const { map } = await open([...named('a', 'b'), member('c', from('tool')), member('tool', { isVisitor: true })]);
    const scroll = vi.spyOn(find('#members [data-key=b]'), 'scrollIntoView');
    map.$id('b').emit('tap');
    expect([text('#name'), scroll.mock.calls]).toEqual(['b', [[{ block: 'nearest' }]]]);
    map.$id('tool').emit('tap');
    expect(text('#name')).toBe('b');
  });

  it('is described with its facts, its links and the route of the probe', async () => {
    const own = { id: '0123456789', facts: ['shop 1.0', 'pid 7'], tags: { role: 'db' }, ...from('a') };
    const links = [link('a', 2.5, 0.02), link('c', 30), link('d'), link('gone')];
    await open([
      member('b', { ...own, links }),
      member('c', from(own.id)),
      member('d', { zone: 'us' }),
      ...named('a', 'e'),
    ]);
    expect(text('#route')).toBe('');
    select(own.id);
    expect(text('#about')).toBe('shop 1.0 · pid 7 · 01234567 · 10.0.0.1:6969 · eu · role=db');
    expect(cells('#links tr')).toEqual([
      ['a', 'eu', 'received', '2.5 ms', '2 %'],
      ['c', 'eu', 'sent', '30 ms', '0 %'],
      ['d', 'us', '', '1.0 ms', '0 %'],
    ]);
    select('c');
    expect(text('#route')).toBe('Probe route: a → b → c');
  });

  it('has a route that ends, even if the reports form a circle', async () => {
    await open([member('a', from('b')), member('b', from('a'))]);
    expect(text('#route')).toBe('Probe route: b → a');
  });

  it('can send a probe only while it is up and answers', async () => {
    const page = await open([]);
    expect([text('#name'), text('#about'), find('#send-probe').disabled]).toEqual(['No members', '', true]);
    find('#actions').click();
    expect([page.fetch.mock.calls.length, text('#outcome')]).toEqual([1, '']);
    await page.show({ members: [member('a', { problem: 'no answer' })] });
    expect(find('#send-probe').disabled).toBe(true);
    await page.show({ members: named('a') });
    page.fetch.mockResolvedValueOnce({ text: async () => '' });
    find('#send-probe').click();
    expect(page.fetch).toHaveBeenLastCalledWith('probe?member=a&label=Send+probe', { method: 'POST' });
  });

  it("has the application's buttons, whose outcome stays with it", async () => {
    const page = await open([member('a', { actions: ['Stop', 'Stop & start'] }), member('b')]);
    page.fetch.mockResolvedValueOnce({ text: async () => 'Restarted.' });
    find('#actions button:last-child').click();
    expect(page.fetch).toHaveBeenLastCalledWith('action?member=a&label=Stop+%26+start', { method: 'POST' });
    expect(text('#outcome')).toBe('Stop & start …');
    select('b');
    await vi.advanceTimersByTimeAsync(0);
    expect(text('#outcome')).toBe('');
    select('a');
    expect(text('#outcome')).toBe('Restarted.');
    page.fetch.mockRejectedValueOnce(new TypeError('Failed to fetch'));
    find('#actions button').click();
    await vi.advanceTimersByTimeAsync(0);
    expect(text('#outcome')).toBe('"Stop" got no answer. The dashboard process may have ended.');
    select('b');
    expect([text('#outcome'), texts('#actions button')]).toEqual(['', []]);
  });

  it('does not start an action again while it runs', async () => {
    const page = await open([member('a', { actions: ['Stop', 'Kill'] })]);
    page.fetch.mockClear().mockReturnValue(new Promise(() => {}));
    for (const button of ['first', 'first', 'last']) find(`#actions button:${button}-child`).click();
    expect(page.fetch.mock.calls.map(([url]) => url)).toEqual([
      'action?member=a&label=Stop',
      'action?member=a&label=Kill',
    ]);
  });
});

it('a probe is reported with its time', async () => {
  const page = await open(named('a', 'b'));
  expect(text('#probe')).toBe('Send a probe to see the path that gossip takes.');
  await page.show({ probe: PROBE });
  expect(text('#probe')).toMatch(/^At .*\d\d.\d\d.*, a probe from ash reached 0 of 3\.$/);
  await page.show({ probe: { ...PROBE, sentAt: 1e12, reached: 2, maxHops: 2 } });
  expect(text('#probe')).toBe(`At ${new Date(1e12).toLocaleString()}, a probe from ash reached 2 of 3 within 2 hops.`);
});

it('says what a member has missed, and when', async () => {
  const page = await open([member('a', { missed: 0 })]);
  expect(texts('#missed-events, #member-missed')).toEqual(['', '']);
  const lastMissed = { reason: 'lost', at: 1e12 };
  const members = [member('a', { missed: 1 }), member('b', { missed: 11, lastMissed })];
  await page.show({ members: members.map(each => ({ ...each, isMissingEvents: true })) });
  expect(texts('#missed-events, #member-missed')).toEqual([
    `Missed: b was told 11 times that it had missed events, last at ${new Date(1e12).toLocaleString()}: they did not arrive. 1 other member missed events too.`,
    'a was told once that it had missed events. Its log says when and why.',
  ]);
  await page.show({ members });
  expect(texts('#missed-events, #member-missed')).toEqual(['', expect.stringContaining('a was told once')]);
});

const describeAll = elements =>
  Object.fromEntries(
    elements.map(each => [each.id(), `${each.data('label')}|${each.classes().filter(Boolean).join(' ')}`]),
  );

describe('the map', () => {
  it('groups the members by zone, marks their states, and turns the labels outwards', async () => {
    const members = [
      member('a', { zone: 'ap' }),
      member('b', { state: 'down' }),
      member('c', { zone: 'us', problem: 'no answer' }),
    ];
    const page = await open(members, 'c');
    expect(describeAll(page.map.nodes())).toEqual({
      'zone ap': 'ap (1)|zone',
      'zone eu': 'eu (1)|zone below',
      'zone us': 'us (1)|zone below',
      a: 'a|member up above chosen',
      b: 'b|member down',
      c: 'c|member unknown origin',
    });
    expect(page.map.$id('c').parent().id()).toBe('zone us');
    await page.show({ members: named('b', 'd', 'e') });
    expect(describeAll(page.map.nodes())).toMatchObject({ 'zone eu': 'eu (3)|zone', b: 'b|member up' });
    expect(
      page.map
        .nodes()
        .map(node => node.id())
        .sort(),
    ).toEqual(['b', 'd', 'e', 'zone eu']);
  });

  it('shows only the visitors that the probe passed', async () => {
    const visitors = ['t1', 't2', 't3'].map(name => member(name, { isVisitor: true, zone: 'visitor' }));
    const members = [...visitors, member('a', from('t1')), member('b', from('t3'))];
    const page = await open(members);
    const places = () =>
      page.map.nodes('.visitor').map(node => `${node.id()} ${node.position('x')},${node.position('y')}`);
    expect(places()).toEqual(['t1 0,0', 't3 0,60']);
    expect(describeAll(page.map.nodes('.zone, #t1'))).toEqual({
      'zone eu': 'eu (2)|zone',
      t1: 'visitor|member visitor',
    });
    await page.show({ members: [...members, ...many(12)] });
    expect(places()).toEqual(['t1 -100,0', 't3 -100,60']);
  });

  it("draws one line for each pair, with the selected member's round trips and the larger loss", async () => {
    const { map } = await open([
      member('a', { links: [link('b', 2, 0.009), link('c', 3), link('gone')] }),
      member('b', { links: [link('a', 20), link('c', 4, 0.5)] }),
      member('c', { links: [link('a', 30, 0.01)] }),
      member('d', { links: [link('a', 40), link('b')] }),
    ]);
    expect(describeAll(map.edges())).toEqual({
      'b a': '2.0 ms|link chosen',
      'c a': '3.0 ms, 1 % loss|link chosen lossy',
      'c b': '|link lossy',
      'a d': '40 ms|link chosen',
      'b d': '|link',
    });
  });

  it('points the lines the way the probe went, and marks its route to the selected member', async () => {
    const { map } = await open(
      [member('a', { links: [link('b')] }), member('b', from('a')), member('c', from('b')), member('d', from('b'))],
      'a',
    );
    select('c');
    expect(describeAll(map.edges())).toEqual({ 'a b': '|probe route', 'b c': '|probe route', 'b d': '|probe' });
    expect(map.edges().map(edge => `${edge.source().id()} ${edge.target().id()}`)).toEqual(
      map.edges().map(edge => edge.id()),
    );
  });

  it('has smaller marks and shorter labels as the cluster grows', async () => {
    const names = ['checkout-7d9f8b6c5-x2k4q', '10.200.100.17', 'unbrokenhostname', 'db-eu-1', 'db-1'];
    const members = names.map(name => member(name, { service: 'notifications', links: [link('db-1')] }));
    const page = await open(members);
    const labels = () => names.map(name => page.map.$id(name).data('label'));
    const styles = () => [page.map.$id('db-1').style('width'), page.map.edges('.chosen').style('label')];
    expect([labels(), styles()]).toEqual([
      ['checkout-7d…-x2k4q', ...names.slice(1)],
      ['30px', '1.0 ms'],
    ]);
    await page.show({ members: [...members, ...many(8).map(each => ({ ...each, zone: 'us' }))] });
    const ends = ['x2k4q', '200.100.17', 'kenhostname', 'db-eu-1', 'db-1'];
    expect([labels(), styles()]).toEqual([ends.map(end => `notif…tions\n${end}`), ['18px', '']]);
    expect(page.map.nodes('.below')).toHaveLength(0);
    await page.show({ members: [...members, ...many(76)] });
    expect([labels(), styles()]).toEqual([
      ['x2k4q', '100.17', 'stname', 'eu-1', 'db-1'],
      ['13px', ''],
    ]);
  });

  it('has thinner lines and smaller text in a grid than on a ring, and follows the theme', async () => {
    const probed = [member('a'), member('b', from('a'))];
    const page = await open(probed);
    const styles = () => [
      ...['font-size', 'text-background-padding', 'outline-width', 'outline-offset'].map(name =>
        page.map.$id('a').numericStyle(name),
      ),
      page.map.$id('b').numericStyle('text-margin-y'),
      page.map.$id('zone eu').numericStyle('padding'),
      ...['width', 'line-opacity'].map(name => page.map.edges().numericStyle(name)),
    ];
    await page.show({ members: [...probed, ...named('a1', 'a2')] });
    const ring = styles();
    await page.show({ members: [...probed, ...many(11)] });
    page.setTheme('dark');
    expect(styles().map((value, i) => value < ring[i])).toEqual(Array(8).fill(true));
    expect(page.map.$id('a').style('color')).toBe('rgb(255,255,255)');
  });

  it('fits the members into the window, but magnifies no more than 1.3 times', async () => {
    const page = await open(named('a'));
    const { map } = page;
    const margin = () => {
      const { x1, y1, x2, y2 } = map.elements().renderedBoundingBox();
      return Math.round(Math.min(x1, y1, find('#map').clientWidth - x2, 600 - y2));
    };
    expect([map.zoom(), map.$id('a').renderedPosition('x')]).toEqual([1.3, expect.closeTo(400)]);
    await page.show({ members: many(12) });
    expect(margin()).toBe(20);
    setSize(find('#map'), { clientWidth: 300 });
    page.fire('resize');
    expect(margin()).toBe(20);
  });

  it.each([
    ['the mouse', map => map.emit('dragpan')],
    ['a button', () => find('#zoom-in').click()],
  ])('keeps a view that the user chose with %s, until Fit is pressed', async (_, move) => {
    const page = await open(many(2));
    move(page.map);
    const chosen = page.map.zoom();
    setSize(find('#map'), { clientWidth: 700 });
    await page.show({ members: many(10) });
    expect(page.map.zoom()).toBe(chosen);
    find('#fit').click();
    const fitted = page.map.zoom();
    await page.show({ members: many(12) });
    expect([fitted < chosen, page.map.zoom() < fitted]).toEqual([true, true]);
  });

  it('zooms in steps of 1.4, towards the selected member', async () => {
    const { map } = await open(many(4));
    const fitted = map.zoom();
    find('#zoom-in').click();
    expect(map.zoom() / fitted).toBeCloseTo(1.4);
    expect(map.$id('m0').renderedPosition()).toEqual({ x: expect.closeTo(400), y: expect.closeTo(300) });
    find('#zoom-out').click();
    expect(map.zoom()).toBeCloseTo(fitted);
  });
});
