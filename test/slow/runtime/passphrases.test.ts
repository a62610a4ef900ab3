import { describe, expect, it } from 'vitest';
import { makeKeyring } from '../../../lib/runtime/config/cluster-keys.js';

const idsOf = async (cluster: string, keys: string[] | undefined) =>
  (await makeKeyring(cluster, keys)).keys.map(key => key.id);

describe('a keyring', () => {
  it('takes a passphrase in whatever way its letters are composed', async () => {
    const [composed, decomposed] = await Promise.all([
      idsOf('a', ['passw\u00f6rter']),
      idsOf('a', ['passwo\u0308rter']),
    ]);
    expect(composed).toEqual(decomposed);
  });

  it('salts a passphrase with the name of the cluster, and stretches it once', async () => {
    const [first, again, elsewhere] = [
      await idsOf('a', ['correct horse']),
      await idsOf('a', ['correct horse']),
      await idsOf('b', ['correct horse']),
    ];
    expect(again).toEqual(first);
    expect(elsewhere).not.toEqual(first);
  });
});
