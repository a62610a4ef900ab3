import { describe, expect, it } from 'vitest';
import { SharedPatterns } from '../../../../lib/runtime/requests/shared-patterns.js';
import { SharedServiceNames } from '../../../../lib/runtime/requests/shared-service-names.js';
import { Interest } from '../../../../lib/runtime/routing/directory/interest.js';
import { Catalog } from '../../../../lib/runtime/routing/directory/profile.js';

/** Each letter is a pattern. */
function member({ service = 'shop', requests = '', events = '', wildcards = '', groups = {}, handling = {} }) {
  const grouped = Object.entries(groups).flatMap(([group, all]) =>
    [...all].map(each => `gwyh.queue:${group}\0${each}`),
  );
  const interest = Interest.parse([0, [['', 0, [...events], [...wildcards]]]]);
  return {
    service,
    catalog: new Catalog([...[...requests].map(each => `nest\0${each}`), ...grouped], [], interest, handling),
  };
}

/** The members' ids are their indexes, and the node itself is the first. */
function setUp(specs, { service = undefined, isAnnounced = true } = {}) {
  const members = specs.map(member);
  const warnings = [];
  const warn = (_code, line) => warnings.push(line);
  const parts = {
    settings: { service, logger: { warn } },
    messenger: { self: { id: 0 } },
    handlers: { interest: { isAnnounced } },
    engine: { members: members.map((_, id) => ({ id })).slice(1) },
    directory: { nameOf: id => members[id], profileOf: id => members[id] },
    labels: { warn, labelOf: id => `<${id}>` },
  };
  const names = new SharedServiceNames(parts);
  const patterns = new SharedPatterns({ ...parts, sharedNames: names });
  const send = (ids, { name = 'a', namespace = 'nest', tags = undefined, balancer = {} } = {}) =>
    patterns.check(
      { handler: { namespace, name }, tags },
      Object.assign(balancer, { candidates: ids.map(id => ({ member: { id } })) }),
    );
  return { warnings, names, patterns, send };
}

describe('applications under one service name', () => {
  it.each([
    ['request handlers', { requests: 'a' }, { requests: 'b' }],
    ['event handlers', { events: 'a' }, { wildcards: 'b' }],
    ['handlers beside a catch-all', { events: 'a' }, { handling: { plain: { names: ['b'], wildcards: [] } } }],
    ['handlers for half of their patterns', { requests: 'ax' }, { requests: 'xb' }],
    ['queue groups', { groups: { one: 'axy' } }, { groups: { other: 'bxy' } }],
  ])('draw one warning if they have different %s', (_, one, other) => {
    const { warnings, names } = setUp([one, other, other]);
    names.ready();
    expect(warnings).toEqual([
      expect.stringContaining('share the service name "shop": only node 0 handles "a", and only node <1> handles "b".'),
    ]);
  });

  it.each([
    ['one has only added handlers', { requests: 'a' }, { requests: 'abcd' }],
    ['one has no handlers', {}, { requests: 'a' }],
    ['most patterns are the same', { requests: 'axy' }, { requests: 'bcdxy' }],
    ['most are the same, and the first has a group', { groups: { one: 'axy' } }, { requests: 'bxy' }],
    ['most are the same, and the second has a group', { requests: 'bxy' }, { groups: { one: 'axy' } }],
    ['they share a queue group', { groups: { one: 'a' } }, { groups: { one: 'b' } }],
    ['the first shuts down', { requests: 'a', handling: { draining: true } }, { requests: 'b' }],
    ['the second shuts down', { requests: 'a' }, { requests: 'b', handling: { draining: true } }],
    ['the names differ after all', { requests: 'a' }, { requests: 'b', service: 'other' }],
    ['the name was set by hand', { requests: 'a' }, { requests: 'b' }, { service: 'shop' }],
    ['this node is not ready', { requests: 'a' }, { requests: 'b' }, { isAnnounced: false }],
  ])('draw none if %s', (_, one, other, options = {}) => {
    const { warnings, names } = setUp([one, other], options);
    names.profileChanged(1);
    expect(warnings).toEqual([]);
  });

  it('are said to have no name if they have none', () => {
    const { warnings, names } = setUp(['a', 'b'].map(requests => ({ requests, service: '(unknown)' })));
    names.ready();
    expect(warnings).toEqual([expect.stringContaining('seem to have no service name:')]);
  });

  it('are also noticed by a caller that could reach both, for 32 names at most', () => {
    const specs = Array.from({ length: 80 }, (_, i) => ({ service: `s${i >> 1}`, requests: i % 2 ? 'ax' : 'bx' }));
    const { warnings, send } = setUp(specs);
    for (let i = 0; i < 80; i += 2) send([i, i + 1]);
    expect(warnings).toEqual(Array(32).fill(expect.stringContaining('share the service name')));
  });
});

describe('a pattern that several services answer', () => {
  const SERVICES = [{ service: 'users' }, { service: 'billing' }, { service: 'users' }];

  it('draws one warning, and so do 31 further patterns', () => {
    const { warnings, send } = setUp(SERVICES);
    for (let i = 0; i < 80; i++) send([0, 1, 2], { name: `job${i >> 1}` });
    expect(new Set(warnings).size).toBe(32);
    expect(warnings).toHaveLength(32);
    expect(warnings[0]).toContain('answer "job0", and send() may reach any of them: "billing", "users".');
  });

  it.each([
    ['for replicas of one service', [0, 2], {}],
    ['for a member whose service is not known', [0, 9], {}],
    ['outside Nest', [0, 1], { namespace: '' }],
    ['if the caller chooses by tags', [0, 1], { tags: [] }],
  ])('draws none %s', (_, ids, options) => {
    const { warnings, send } = setUp(SERVICES);
    send(ids, options);
    expect(warnings).toEqual([]);
  });

  it('is examined again only after the members have changed', () => {
    const { warnings, patterns, send } = setUp(SERVICES);
    const balancer = {};
    for (const ids of [[0], [0, 1]]) send(ids, { balancer });
    expect(warnings).toEqual([]);
    patterns.invalidate();
    send([0, 1], { balancer });
    expect(warnings).toHaveLength(1);
  });
});
