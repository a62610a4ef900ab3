import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { sodium } from '../../../../lib/engine/index.js';
import { describeKeys, makeKeyring } from '../../../../lib/runtime/config/cluster-keys.js';

const RAW = Buffer.alloc(32, 0xab);

const idsOf = async (cluster: string, keys: string[] | undefined) =>
  (await makeKeyring(cluster, keys)).keys.map(key => key.id);

describe('a keyring', () => {
  it('has the same key for the same bytes, as hex of either case or as base64 of either alphabet', async () => {
    const forms = [
      `hex:${RAW.toString('hex')}`,
      `hex:${RAW.toString('hex').toUpperCase()}`,
      `base64:${RAW.toString('base64')}`,
      `base64:${RAW.toString('base64url')}`,
    ];
    const ids = await Promise.all(forms.map(async form => (await idsOf('a', [form]))[0]));
    expect(new Set(ids).size).toBe(1);
  });

  it('keeps the order of the keys: the first is the one in use', async () => {
    const keys = ['01', '02', '03'].map(byte => `hex:${byte.repeat(32)}`);
    const [first, , third] = await idsOf('a', keys);
    expect(await idsOf('a', keys.toReversed())).toMatchObject({ 0: third, 2: first });
  });

  it('has other keys in another cluster', async () => {
    const key = `hex:${RAW.toString('hex')}`;
    expect(await idsOf('a', [key])).not.toEqual(await idsOf('b', [key]));
  });

  it('has a key of its own for nodes without keys, which is no key that could be given', async () => {
    const [keyless] = await idsOf('a', undefined);
    expect(keyless).toMatch(/^[0-9a-f]{16}$/);
    expect(await idsOf('a', [`hex:${RAW.toString('hex')}`])).not.toContain(keyless);
  });
});

it.each([
  [[], 'no keys (loopback only)'],
  [['a'], 'key fingerprint a'],
  [['a', 'b', 'c'], 'key fingerprint a (also accepted: b, c)'],
])('the fingerprints %j are logged as "%s"', (fingerprints, text) => {
  expect(describeKeys(fingerprints)).toBe(text);
});

describe('a passphrase', () => {
  let derive;
  beforeEach(() => void (derive = vi.spyOn(sodium, 'crypto_pwhash_async').mockResolvedValue()));
  afterEach(() => derive.mockRestore());

  const derived = async (cluster, passphrase = 'a mocked ﬁrst passphrase') => {
    derive.mockClear();
    await makeKeyring(cluster, [passphrase]);
    return derive.mock.calls.map(([, password]) => String(password));
  };

  it('is normalized, and derived once for each cluster until 64 others have followed', async () => {
    expect([await derived('a'), (await derived('b')).length]).toEqual([['a mocked first passphrase'], 1]);
    expect(await derived('b')).toEqual([]);
    for (let i = 0; i < 64; i++) await derived('b', `mocked passphrase ${i}`);
    expect(await derived('b')).toHaveLength(1);
  });

  it('that cannot be derived names the memory that it needs, and is tried again', async () => {
    derive.mockRejectedValueOnce(new Error('status: -1'));
    const keys = ['a mocked second passphrase'];
    await expect(makeKeyring('a', keys)).rejects.toThrow(/"keys" is invalid.*256 MiB/);
    expect((await makeKeyring('a', keys)).keys).toHaveLength(1);
  });
});
