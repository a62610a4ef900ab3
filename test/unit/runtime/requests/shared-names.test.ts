import { describe, expect, it } from 'vitest';
import { NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { Interest } from '../../../../lib/runtime/routing/directory/interest.js';
import { idOf, RoutingLab } from '../routing/lab.js';

/** Each letter is a pattern. */
function profileOf({ requests = '', events = '', wildcards = '', groups = {}, ...fields }) {
  const grouped = Object.entries(groups).flatMap(([group, all]) =>
    [...all].map(each => `gwyh.queue:${group}\0${each}`),
  );
  const names = [...[...requests].map(each => `nest\0${each}`), ...grouped];
  return { names, interest: Interest.parse([0, [['', 0, [...events], [...wildcards]]]]), ...fields };
}

const send = (lab, name, options = {}) => lab.node.requestStream(name, NO_BYTES, {}, { namespace: 'nest', ...options });

/** Returns the log of a caller that could reach members with these handlers. All of them also answer "x". */
function compare(...specs) {
  const lab = new RoutingLab();
  for (const { requests = '', ...spec } of specs) lab.add(profileOf({ requests: `${requests}x`, ...spec }));
  send(lab, 'x');
  return lab.logs.filter(line => line.includes('GWYH_CLUSTER_SERVICE_NAME_SHARED'));
}

describe('applications under one service name', () => {
  it.each([
    ['request handlers', { requests: 'a' }, { requests: 'b' }],
    ['event handlers', { events: 'a' }, { wildcards: 'b' }],
    ['handlers beside a catch-all', { events: 'a' }, { handling: { plain: { names: ['b'], wildcards: [] } } }],
    ['queue groups', { groups: { one: 'ay' } }, { groups: { other: 'by' } }],
  ])('draw one warning if they have different %s', (_, one, other) => {
    expect(compare(one, other, other)).toEqual([
      expect.stringMatching(`service name "shop": only node ${idOf(1)}.* handles "a", and only .*"b"`),
    ]);
  });

  it.each([
    ['one has only added handlers', {}, { requests: 'abcd' }],
    ['one has only added a group', { groups: { one: 'a' } }, { groups: { other: 'ab' } }],
    ['most patterns are the same', { requests: 'ay' }, { requests: 'bcdy' }],
    ['most are the same, and the first has a group', { groups: { one: 'ay' } }, { requests: 'by' }],
    ['most are the same, and the second has a group', { requests: 'by' }, { groups: { one: 'ay' } }],
    ['they share a queue group', { groups: { one: 'a' } }, { groups: { one: 'b' } }],
    ['the first shuts down', { requests: 'a', handling: { draining: true } }, { requests: 'b' }],
    ['the second shuts down', { requests: 'a' }, { requests: 'b', handling: { draining: true } }],
    ['the names differ after all', { requests: 'a' }, { requests: 'b', service: 'other' }],
  ])('draw none if %s', (_, one, other) => {
    expect(compare(one, other)).toEqual([]);
  });

  it('are said to have no name if they have none', () => {
    const specs = [...'ab'].map(requests => ({ requests, service: '(unknown)' }));
    expect(compare(...specs)).toEqual([expect.stringContaining('seem to have no service name:')]);
  });

  it.each([
    ['a default name', undefined, 1],
    ['a name that was set by hand', 'shop', 0],
  ])('are noticed by one of them once it is ready: %s', (_, service, count) => {
    const lab = new RoutingLab({ service, isReady: false });
    lab.parts.handlers.add('a', () => {}, { namespace: 'nest' });
    lab.add(profileOf({ requests: 'b', service: lab.node.instance.service }));
    expect(lab.logs).toEqual([]);
    lab.ready();
    expect(lab.logs).toEqual(Array(count).fill(expect.stringContaining('GWYH_CLUSTER_SERVICE_NAME_SHARED')));
  });
});

describe('a pattern that several services answer', () => {
  it('draws one warning when the second appears, and so do 31 further patterns', () => {
    const lab = new RoutingLab();
    const patterns = Array.from({ length: 40 }, (_, i) => `job${i}`);
    for (const service of ['users', 'users', 'billing', 'users']) {
      lab.add({ service, names: patterns.map(pattern => `nest\0${pattern}`) });
      for (const pattern of patterns.slice(0, lab.members.length === 3 ? 1 : 40)) send(lab, pattern);
    }
    expect([lab.logs.length, new Set(lab.logs).size]).toEqual([32, 32]);
    expect(lab.logs[0]).toContain('answer "job0", and send() may reach any of them: "billing", "users".');
  });

  it.each([
    ['outside Nest', { namespace: '' }],
    ['if the caller chooses by tags', { tags: { a: 'b' } }],
  ])('draws none %s', (_, options) => {
    const lab = new RoutingLab();
    for (const service of ['users', 'billing']) lab.add({ service, names: ['\0job', 'nest\0job'], tags: { a: 'b' } });
    send(lab, 'job', options);
    expect([lab.take(['request']).length, lab.logs]).toEqual([1, []]);
  });
});
