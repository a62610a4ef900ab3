import { EventEmitter } from 'node:events';
import { expect, it, vi } from 'vitest';
import { GWYH_VISITOR } from '../../../lib/runtime/index.js';
import { internalsOf, logOf } from '../../../lib/runtime/node-internals.js';

function createMock(own = {}) {
  const events = new EventEmitter();
  const logger = { log: vi.fn<() => void>(), warn: vi.fn<() => void>(), error: vi.fn<() => void>() };
  const mock = {
    logger,
    isReady: false,
    members: () => [],
    on: events.on.bind(events),
    broadcast: vi.fn<() => void>(),
    ...own,
  };
  return { mock, events, internals: internalsOf(mock) };
}

it('a mock of the node has one stand-in, also behind a proxy, and also if it has every property', () => {
  const { mock, internals } = createMock();
  expect(internalsOf(new Proxy(mock, {}))).toBe(internals);
  expect(internalsOf(new Proxy({}, { get: () => () => {} })).kind).toBe('stand-in');
});

it("the log of a mock writes to the mock's logger, or to another", () => {
  const { mock } = createMock();
  const other = { warn: vi.fn<() => void>() };
  logOf(mock).log('a');
  logOf(mock).warn('X', 'b');
  logOf(mock).error('X', 'c');
  logOf(mock, other).warn('X', 'd');
  const lines = [...Object.values(mock.logger), other.warn].map(level => level.mock.calls.join());
  expect(lines).toEqual(['a', 'b [X]', 'c [X]', 'd [X]']);
});

it('events of every kind leave through the broadcast() of a mock', () => {
  const { mock, internals } = createMock();
  internals.emitEvent('pattern', 'first', 'options');
  internals.emitToService('service', 'pattern', 'second', 'options');
  expect(mock.broadcast.mock.calls).toEqual(['first', 'second'].map(payload => [payload, 'options']));
});

it.each([
  ['onBroadcastEvent', 'onBroadcastEvent', ['listener']],
  ['joinGroups', 'joinGroups', ['patterns', 'listener']],
  ['serveReserved', 'serve', ['name', 'handler', 'options']],
])('%s() uses the method %s() of a mock that has it, and can always be undone', (name, method, args) => {
  const { mock, internals } = createMock({ [method]: vi.fn<() => unknown>(() => 'remover') });
  expect([internals[name](...args), mock[method].mock.calls]).toEqual(['remover', [args]]);
  expect(createMock().internals[name](...args)()).toBeUndefined();
});

it('a mock hears of missed events, and reports members that leave', () => {
  const { mock, events, internals } = createMock({ reportMissed: vi.fn<() => void>() });
  const onLeave = vi.fn<() => void>();
  internals.reportMissed('info');
  internals.onLeave(onLeave);
  events.emit('left', { id: 'a' });
  expect([mock.reportMissed.mock.calls, onLeave.mock.calls]).toEqual([[['info']], [['a']]]);
});

it("a mock's join follows its readiness and its members, without tools", () => {
  const members = [];
  const { mock, events, internals } = createMock({ isReady: true, members: () => members });
  const stageAfter = (event, change) => (change(), events.emit(event, members[0]), internals.joinState.stage);
  expect(internals.joinState.stage).toBe('visited');
  expect([
    stageAfter('up', () => members.push({ id: 'a', tags: {} })),
    stageAfter('tags', () => {}),
    stageAfter('tags', () => (members[0].tags = { [GWYH_VISITOR]: '' })),
    stageAfter('up', () => members.push({ id: 'b', tags: {} })),
    stageAfter('unready', () => (mock.isReady = false)),
    stageAfter('ready', () => (mock.isReady = true)),
    stageAfter('down', () => members.pop()),
  ]).toEqual(['joined', 'joined', 'visited', 'joined', 'isolated', 'joined', 'isolated']);
});
