import { expect, it, vi } from 'vitest';
import { attributes, cells, find, findAll, openPage, text, texts } from './open-page.js';
import { delivery, figures, member, service } from './views.js';

const shownViews = () => attributes('main:not([hidden])', 'data-view');
const totals = () => Object.fromEntries(cells('#totals > :not([hidden])'));

it('shows the view that the address names, and the services by default', async () => {
  const page = await openPage('');
  expect(text('#cluster')).toBe('shop');
  for (const [hash, view] of [
    ['#caches', 'caches'],
    ['#network', 'network'],
    ['#other', 'services'],
  ]) {
    page.go(hash);
    expect(shownViews()).toEqual([view]);
    expect(findAll('nav a').flatMap(link => (link.ariaCurrent === 'page' ? link.id : []))).toEqual([`to-${view}`]);
  }
});

const withButton = { members: [member('a'), member('b', { actions: ['Stop'] })] };

it("opens on the network once it is connected, if that has the application's buttons", async () => {
  const page = await openPage('', { ...withButton, isConnected: false });
  expect(shownViews()).toEqual(['services']);
  await page.show(withButton);
  expect(shownViews()).toEqual(['network']);
});

it('stays on a view that the address names', async () => {
  await openPage('#caches', withButton);
  expect(shownViews()).toEqual(['caches']);
});

it('stays on the services if buttons appear later', async () => {
  const page = await openPage('', { members: [member('a')] });
  await page.show(withButton);
  expect(shownViews()).toEqual(['services']);
});

it('asks twice a second while it is visible, for internal patterns only if they are chosen', async () => {
  const page = await openPage('');
  find('#internal').checked = true;
  await vi.advanceTimersByTimeAsync(999);
  expect(page.fetch.mock.calls.map(([url]) => url)).toEqual(['snapshot?internal=hidden', 'snapshot?internal=shown']);
  Object.defineProperty(document, 'hidden', { value: true });
  await vi.advanceTimersByTimeAsync(5_000);
  expect(page.fetch).toHaveBeenCalledTimes(2);
});

it('says when the node is alone or the server does not answer, and keeps the last state', async () => {
  const page = await openPage('', { isConnected: false });
  expect(text('#alert')).toContain('Not connected to any other member');
  page.fetch.mockRejectedValueOnce(new TypeError('Failed to fetch'));
  await page.show({ cluster: 'new' });
  expect([text('#alert'), text('#cluster')]).toEqual([expect.stringContaining('does not answer'), 'shop']);
  await page.show({ cluster: 'new' });
  expect([text('#alert'), text('#cluster')]).toEqual(['', 'new']);
  page.fetch.mockResolvedValueOnce({ status: 403, text: async () => 'Open the whole address.' });
  await page.show({});
  expect([text('#alert'), text('#cluster')]).toEqual(['Open the whole address.', 'new']);
});

it('reports a snapshot that it cannot draw, and goes on', async () => {
  const page = await openPage('', { services: null });
  expect(page.errors.splice(0)).toEqual([expect.any(TypeError)]);
  await page.show({ cluster: 'new' });
  expect(text('#cluster')).toBe('new');
});

it('shows markup as text, escapes control characters, and leaves unchanged text alone', async () => {
  const cluster = '<b>a</b>\u001b\u202e\n';
  const page = await openPage('', { cluster });
  const { firstChild } = find('#cluster');
  expect(text('#cluster')).toBe('<b>a</b>\\u001b\\u202e\n');
  await page.show({ cluster });
  expect(find('#cluster').firstChild).toBe(firstChild);
});

it('escapes control characters in tooltips', async () => {
  await openPage('#network', { members: [member('m', { name: 'a\u202e', service: 'b\u202e', hostname: 'c\u202e' })] });
  const titles = [...document.querySelectorAll('[title]')].map(({ title }) => title).join();
  expect(titles).toContain('\\u202e');
  expect(titles).not.toContain('\u202e');
});

it('the totals of the network add up the members, without visitors', async () => {
  const rates = { sentPerSecond: 1, receivedPerSecond: 2, sameZoneBytes: 3_000, crossZoneBytes: 40, missed: 0 };
  const members = [
    ...['up', 'up', 'suspect'].map((state, i) => member(`m${i}`, { ...rates, state })),
    member('gone', { state: 'left' }),
    member('tool', { ...rates, isVisitor: true }),
  ];
  const page = await openPage('#network', { members });
  expect(totals()).toEqual({
    Up: '2',
    Suspect: '1',
    Down: '0',
    'Emitted/s': '3',
    'Received/s': '6',
    'Within zones/s': '9.0 kB',
    'Across zones/s': '120 B',
    Missed: '0',
  });
  expect(attributes('#suspect.raised, #down.raised, #missed.raised', 'id')).toEqual(['suspect']);
  await page.show({
    members: [member('a', { missed: 4, isMissingEvents: true }), member('b'), member('c', { state: 'down' })],
  });
  expect(totals()).toMatchObject({ Down: '1', 'Emitted/s': '–', Missed: '≥ 4' });
  expect(attributes('#suspect.raised, #down.raised, #missed.raised', 'id')).toEqual(['down', 'missed']);
  await page.show({ members: [member('a', { missed: 4 })] });
  expect([text('#missed'), find('#missed').className]).toEqual(['4', '']);
  await page.show({ members: [member('a', { problem: 'no answer' })] });
  expect(totals()).toMatchObject({ Up: '0', Suspect: '1' });
  await page.show({});
  expect(totals()).toMatchObject({ Up: '0', Missed: '0' });
});

const row = (kind, direction, perSecond) => ({
  kind,
  direction,
  pattern: 'a',
  figures: perSecond && figures({ perSecond }),
});

it('the totals of the services count each message at its sender', async () => {
  const page = await openPage('#services', { services: [service('shop')] });
  expect(texts('#requests, #events, #given-up')).toEqual(['–', '–', '0']);
  expect(find('#given-up').className).toBe('');
  const patterns = [
    row('request', 'sent', 2),
    row('request', 'sent', 3),
    row('event', 'sent', 7),
    row('event', 'sent'),
  ];
  const deliveries = [delivery({ givenUp: { expired: 1, failed: 2 } }), delivery({ givenUp: { failed: 8 } })];
  await page.show({
    services: [
      service('shop', { patterns, sent: figures(), problems: [{ level: 'fail', text: 'loses a (failed)' }] }),
      service('bank', { patterns: [row('event', 'handled', 50)] }),
    ],
    deliveries,
  });
  const members = { Up: '0', Suspect: '0', Down: '0', Missed: '0' };
  expect(totals()).toEqual({ ...members, 'Requests/s': '5', 'Events/s': '7', 'Given up': '11' });
  expect(attributes('#totals .raised', 'id')).toEqual(['given-up']);
  await page.show({ services: [service('shop')], deliveries });
  expect([text('#given-up'), find('#given-up').className]).toEqual(['11', '']);
});
