import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { openEnvelope } from '../../../lib/engine/crypto/handshake/envelope.js';
import { decodeOhai } from '../../../lib/engine/crypto/handshake/handshake-messages.js';
import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { fromHex, hexOf } from '../../support/engine/seeded-random.js';
import { checkedRows, code } from './markdown-tables.js';

const vector = JSON.parse(
  readFileSync(new URL('../../unit/engine/crypto/vectors/handshake-v1.json', import.meta.url), 'utf8'),
) as Record<string, unknown>;

const { ohai_wire: ohaiWire, ...documented } = Object.fromEntries(
  checkedRows('internals/protocol/test-vectors.md', 'example').map(([name, hex]) => [code(name), code(hex)]),
);

describe('the documented test vectors', () => {
  it('equal the vector that the handshake is tested against', () => {
    const { sizes: _sizes, ...values } = vector;
    expect(documented).toEqual(values);
  });

  it('include an Ohai datagram with the MAC of that vector', () => {
    const datagram = fromHex(ohaiWire);
    const body = new Uint8Array(datagram.length - 40);
    openEnvelope(datagram, body, Keyring.derive('default', [Uint8Array.from({ length: 32 }, (_, i) => i)]).keys);
    expect(hexOf(decodeOhai(body)!.mac)).toBe(vector.mac_ohai);
  });
});
