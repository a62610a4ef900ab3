import { Resolver } from 'node:dns/promises';
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { directLookup, srvLookup } from '../../../../lib/runtime/network/direct-lookup.js';
import { listSrv } from '../../../../lib/runtime/network/discovery/srv-provider.js';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Replaces both system files and all queries. `zone` has records or an error code for each type and name. */
function mockSystem(zone, onQuery = () => {}) {
  const contents = { '/etc/hosts': '192.0.2.1 listed', '/etc/resolv.conf': 'search a.test b.test' };
  vi.spyOn(files, 'readFile').mockImplementation(async path => contents[path]);
  syncBuiltinESMExports();
  for (const type of ['4', '6', 'Srv']) {
    vi.spyOn(Resolver.prototype, `resolve${type}`).mockImplementation(async name => {
      onQuery();
      const answer = zone[`${type} ${name}`] ?? 'ENOTFOUND';
      if (Array.isArray(answer)) return answer;
      throw Object.assign(new Error(answer), { code: answer });
    });
  }
}

const outcomeOf = (lookup, name, { signal } = new AbortController()) =>
  lookup(name, signal).catch(({ message }) => message);

describe('a direct lookup', () => {
  it.each([
    ['prefers the hosts file', 'listed', { '4 listed.a.test': ['other'] }, ['192.0.2.1']],
    [
      'takes both families of the first domain',
      'db',
      { '4 db.a.test': ['v4'], '6 db.a.test': ['v6'], '4 db': ['other'] },
      ['v4', 'v6'],
    ],
    ['skips domains without addresses', 'db', { '4 db.a.test': 'ENODATA', '6 db.b.test': ['v6'] }, ['v6']],
    ['stops at a server failure', 'db', { '4 db.a.test': 'ESERVFAIL', '4 db': ['other'] }, 'ESERVFAIL'],
    ['fails for an unknown name', 'db', {}, 'No address found for "db".'],
  ])('%s', async (_, name, zone, outcome) => {
    mockSystem(zone);
    expect(await outcomeOf(directLookup, name)).toEqual(outcome);
  });
});

describe('a lookup of SRV records', () => {
  it.each([
    [
      'goes on after a domain that is refused or empty',
      { 'Srv db.a.test': 'EREFUSED', 'Srv db': ['record'] },
      ['record'],
    ],
    ['reports the refusal if it finds nothing', { 'Srv db.a.test': 'EREFUSED' }, 'EREFUSED'],
    ['fails for an unknown name', {}, 'no SRV record found'],
  ])('%s', async (_, zone, outcome) => {
    mockSystem(zone);
    expect(await outcomeOf(srvLookup, 'db')).toEqual(outcome);
  });

  it.each([
    ['ERR_ACCESS_DENIED', 'Add --allow-fs-read=/etc/resolv.conf'],
    ['EACCES', '/etc/resolv.conf failed with EACCES'],
    ['ENOENT', 'no SRV record found'],
  ])('finds only full names if reading the search domains fails with %s', async (code, message) => {
    const records = [{ name: 'a', port: 1 }];
    mockSystem({ 'Srv db.a.test': records });
    files.readFile.mockRejectedValue(Object.assign(new Error(code), { code }));
    expect(await outcomeOf(srvLookup, 'db')).toContain(message);
    expect(await outcomeOf(srvLookup, 'db.a.test')).toEqual(records);
  });

  it('gives the usable targets by priority, name and port', async () => {
    const records = [
      ['a', 1, 9],
      ['c.', 1, 0],
      ['b', 2, 0],
      ['b', 1, 0],
      ['', 1, 0],
      ['.', 1, 0],
      ['a', 0, 0],
    ];
    const resolveSrv = async () => records.map(([name, port, priority]) => ({ name, port, priority }));
    expect((await listSrv('db', { resolveSrv })).map(({ host, port }) => host + port)).toEqual([
      'b.1',
      'b.2',
      'c.1',
      'a.1',
    ]);
  });
});

it.each([directLookup, srvLookup])(
  'an aborted lookup cancels its query, and tries no further domain (%#)',
  async lookup => {
    const controller = new AbortController();
    mockSystem({}, () => controller.abort(new Error('stopped')));
    const cancel = vi.spyOn(Resolver.prototype, 'cancel').mockReturnValue();
    expect([await outcomeOf(lookup, 'db', controller), cancel.mock.calls.length]).toEqual(['stopped', 1]);
  },
);
