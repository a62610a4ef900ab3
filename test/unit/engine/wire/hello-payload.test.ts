import { decode, encode } from '@msgpack/msgpack';
import { describe, expect, it } from 'vitest';
import { decodeHelloPayload, encodeHelloPayload } from '../../../../lib/engine/wire/hello-payload.js';
import manifest from '../../../../package.json' with { type: 'json' };

const HELLO = {
  zone: 'eu-west-1',
  incarnation: 1_700_000_000_000,
  advertised: { address: '192.0.2.1', port: 6969 },
  isObserver: false,
  usesBridges: false,
  takesFanOut: true,
};
const ADVERTISED = Uint8Array.of(192, 0, 2, 1, 0x1b, 0x39);

describe('the handshake payload', () => {
  it.each([
    [{}, 0],
    [{ usesBridges: true }, 512],
    [{ isObserver: true }, 32],
  ])('with %j is an array of zone, incarnation, endpoint, the bits and the release', (traits, bits) => {
    const bytes = encodeHelloPayload({ ...HELLO, ...traits });
    const release = Number(manifest.version.split('.')[1]);
    expect(decode(bytes)).toEqual(['eu-west-1', 1_700_000_000_000, ADVERTISED, bits, release]);
    expect(decodeHelloPayload(bytes)).toMatchObject(traits);
  });

  it('is read as it was written', () => {
    expect(decodeHelloPayload(encodeHelloPayload(HELLO))).toEqual(HELLO);
    const plain = { ...HELLO, advertised: undefined };
    expect(decodeHelloPayload(encodeHelloPayload(plain))).toEqual(plain);
  });

  it('fits the payload of a handshake with the longest zone', () => {
    const longest = { ...HELLO, zone: 'z'.repeat(64), advertised: { address: '2001:db8::1', port: 1 } };
    expect(decodeHelloPayload(encodeHelloPayload(longest))).toEqual(longest);
    expect(encodeHelloPayload(longest).length).toBeLessThan(128);
  });

  it('may have further elements, which a later version understands', () => {
    expect(decodeHelloPayload(encode(['a', 1, null, 1, 17, { more: [1, 2] }]))).toEqual({
      zone: 'a',
      incarnation: 1,
      advertised: undefined,
      isObserver: false,
      usesBridges: false,
      takesFanOut: true,
    });
  });

  it('of release 0.16.0 takes no fan-out, and has further bits, which are ignored', () => {
    const payloads = [1_491, 1_122].map(bits => encode(['eu-west-1', 1_700_000_000_000, ADVERTISED, bits, 16]));
    const hello = { ...HELLO, takesFanOut: false };
    expect(payloads.map(decodeHelloPayload)).toEqual([hello, { ...hello, isObserver: true }]);
  });

  it('counts as unadvertised with an endpoint that must not be dialled', () => {
    expect(decodeHelloPayload(encode(['a', 1, new Uint8Array(6), 0]))).toMatchObject({ advertised: undefined });
  });

  it.each([
    ['nothing', new Uint8Array(0)],
    ['no array', encode('a')],
    ['too few elements', encode(['a', 1, null])],
    ['a zone that is no text', encode([1, 1, null, 0])],
    ['a zone that is too long', encode(['z'.repeat(65), 1, null, 0])],
    ['an incarnation that is no integer', encode(['a', 1.5, null, 0])],
    ['an endpoint that is text', encode(['a', 1, '192.0.2.1', 0])],
    ['random bytes', Uint8Array.of(0x93, 0xff, 0x12, 0xc1)],
  ])('is refused as %s', (_, bytes) => {
    expect(decodeHelloPayload(bytes)).toBeUndefined();
  });

  it('is refused when it is cut short before the release', () => {
    const whole = encodeHelloPayload(HELLO);
    for (let length = 0; length < whole.length - 1; length++) {
      expect(decodeHelloPayload(whole.subarray(0, length))).toBeUndefined();
    }
  });
});
