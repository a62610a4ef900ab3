import sodium from '../base/sodium.cjs';

/**
 * Every key of the protocol, as pure functions of BLAKE2b (RFC 7693). All inputs but the cluster name have a fixed
 * length, and the cluster name is preceded by its length, so plain concatenation is never ambiguous.
 */

/**
 * Starts every label. The version in it separates protocol versions completely: another version derives other keys and
 * cannot even open our envelopes. Changing it cuts a node off from every node that has not changed.
 */
const PROTOCOL_LABEL = 'gwyh/1 ';
/** Width of a label, zero padded. Fixed, so that no label can be the beginning of another label plus data. */
const LABEL_BYTES = 16;
/** Raw pre-shared keys are 256 bits: guessing one offline from a recorded Hello must be out of reach. */
export const RAW_KEY_BYTES = 32;
/** All BLAKE2b MACs on the wire. 128 bits would do against forgery; 256 keep the envelope committing to its key. */
export const MAC_BYTES = 32;
/** A traffic block is a 32-byte XSalsa20-Poly1305 key followed by the first 20 bytes of the nonces. */
export const TRAFFIC_BLOCK_BYTES = 64;
export const TRAFFIC_KEY_BYTES = 32;
export const TRAFFIC_IV_BYTES = 20;
/** Length limits of a cluster name in UTF-8: its length has to fit the one byte hashed before it. */
export const MAX_CLUSTER_BYTES = 255;

const encoder = new TextEncoder();
const labels = new Map<string, Uint8Array>();

/** `gwyh/1 ` and the name, zero padded to 16 bytes. */
export function label(name: string): Uint8Array {
  if (!labels.has(name)) {
    const bytes = encoder.encode((PROTOCOL_LABEL + name).padEnd(LABEL_BYTES, '\0'));
    if (bytes.length > LABEL_BYTES) throw new RangeError(`label too long: ${name}`);
    labels.set(name, bytes);
  }
  return labels.get(name)!;
}

/** BLAKE2b of `length` bytes over the concatenated parts, keyed when a key is given. */
export function hash(length: number, key: Uint8Array | undefined, parts: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(length);
  if (key === undefined) sodium.crypto_generichash_batch(out, parts);
  else sodium.crypto_generichash_batch(out, parts, key);
  return out;
}

/** Names the protocol and the cluster. It is hashed into every key, so clusters sharing a key still never talk. */
export function prologue(cluster: string): Uint8Array {
  const name = encoder.encode(cluster);
  if (name.length < 1 || name.length > MAX_CLUSTER_BYTES) {
    throw new RangeError(`the cluster name must be 1 to ${MAX_CLUSTER_BYTES} bytes of UTF-8, not ${name.length}`);
  }
  return hash(32, undefined, [label('prologue'), Uint8Array.of(name.length), name]);
}

/** Salt for stretching a passphrase (Argon2id): the same passphrase in another cluster is another key. */
export function passphraseSalt(cluster: string): Uint8Array {
  return hash(16, undefined, [label('salt'), prologue(cluster)]);
}

/** The pre-shared key proper: bound to cluster and version. All others come from it; it is zeroed after that. */
export function preSharedSecret(rawKey: Uint8Array, prologueHash: Uint8Array): Uint8Array {
  return hash(32, rawKey, [label('psk'), prologueHash]);
}

export class PreSharedKey {
  /** 16 hex digits, a hash of the key: safe to log. Not on the wire. */
  readonly id: string;
  /** XSalsa20-Poly1305 key of the envelope around handshake datagrams. */
  readonly envelope: Uint8Array;
  /** Key of the MACs inside Hello and Ohai. */
  readonly mac: Uint8Array;
  /** What the pre-shared key adds to the session keys, so that breaking X25519 alone does not open them. */
  readonly mix: Uint8Array;
  /** SipHash key that masks index and counter of data datagrams. */
  readonly header: Uint8Array;

  constructor(rawKey: Uint8Array, prologueHash: Uint8Array) {
    const psk = preSharedSecret(rawKey, prologueHash);
    this.id = hash(16, psk, [label('keyid')])
      .subarray(0, 8)
      .toHex();
    this.envelope = hash(32, psk, [label('env')]);
    this.mac = hash(32, psk, [label('mac')]);
    this.mix = hash(64, psk, [label('mix')]);
    this.header = hash(16, psk, [label('hdr')]);
    sodium.sodium_memzero(psk);
  }
}

/** Proves that the Hello's sender holds the pre-shared key. Covers every field of the core. */
export function helloMac(mac: Uint8Array, core: Uint8Array): Uint8Array {
  return hash(MAC_BYTES, mac, [label('hello'), core]);
}

/** Authenticates an Ohai and binds it to the Hello that it answers. */
export function ohaiMac(mac: Uint8Array, helloMacBytes: Uint8Array, signedOhai: Uint8Array): Uint8Array {
  return hash(MAC_BYTES, mac, [label('ohai'), helloMacBytes, signedOhai]);
}

/** The stateless cookie: a MAC of address, time and Hello under a key that only the responder knows. */
export function cookieMac(
  cookieKey: Uint8Array,
  address: Uint8Array,
  epoch: Uint8Array,
  sentAt: Uint8Array,
  helloMacBytes: Uint8Array,
): Uint8Array {
  return hash(MAC_BYTES, cookieKey, [label('cookie'), address, epoch, sentAt, helloMacBytes]);
}

/** Hash of the handshake transcript. Any difference between the two sides yields different keys. */
export function transcriptHash(
  prologueHash: Uint8Array,
  core: Uint8Array,
  helloMacBytes: Uint8Array,
  signedOhai: Uint8Array,
): Uint8Array {
  return hash(64, undefined, [label('th'), prologueHash, core, helloMacBytes, signedOhai]);
}

/** The secret of this handshake: pre-shared key, X25519 and transcript. */
export function handshakeSecret(mix: Uint8Array, shared: Uint8Array, transcript: Uint8Array): Uint8Array {
  return hash(64, mix, [label('prk'), shared, transcript]);
}

/** Key of the box inside OkBoss. Used for one plaintext only. */
export function okBossKey(secret: Uint8Array): Uint8Array {
  return hash(32, secret, [label('okboss')]);
}

/** Key of the box inside GoTeam. Used for one plaintext only. */
export function goTeamKey(secret: Uint8Array): Uint8Array {
  return hash(32, secret, [label('goteam')]);
}

/** Traffic block of one direction. It includes the responder's fresh bytes, or a replayed OkBoss would reuse nonces. */
export function trafficBlock(
  secret: Uint8Array,
  direction: 'i2r' | 'r2i',
  responderRandom: Uint8Array,
  responderIndex: Uint8Array,
  initiatorIndex: Uint8Array,
): Uint8Array {
  return hash(TRAFFIC_BLOCK_BYTES, secret, [label(direction), responderRandom, responderIndex, initiatorIndex]);
}

/** Traffic block of one direction's early data. It does not reveal the traffic key that it comes from. */
export function earlyBlock(trafficKey: Uint8Array): Uint8Array {
  return hash(TRAFFIC_BLOCK_BYTES, trafficKey, [label('early')]);
}

/** Names the session in logs; says nothing about its keys. */
export function sessionIdentifier(secret: Uint8Array, responderRandom: Uint8Array): Uint8Array {
  return hash(16, secret, [label('sid'), responderRandom]);
}
