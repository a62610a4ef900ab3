import type { GwyhNode, IncomingRequest } from '../../runtime/index.js';
import { meansNoCache } from './confirmation.js';
import { decode, encode } from './invalidation-codec.js';
import { CACHE_NAMESPACE, type MemberId } from '../base/invalidation.js';
import { cacheInternalsOf } from '../../runtime/internal.js';

const REQUEST = 'keys';

/** The smallest `maxMessageBytes` that a caller can have, less room for the reply's header. */
const REPLY_BYTES = 900;

/** A member that sends nothing for this long, in real ms, is left out, so that it cannot hold up the caller. */
const SILENCE_MS = 2_000;

/** Lets other members list the keys of this node's Keyv stores. Each reply is a JSON array of keys. */
export function serveKeys(node: GwyhNode, keysWithTag: (tag: string) => string[]): void {
  const handler = (request: IncomingRequest): Promise<void> => {
    const tag = decode(request.payload)?.invalidation.id;
    return writeKeys(request, tag === undefined ? [] : keysWithTag(tag));
  };
  cacheInternalsOf(node).serveReserved(REQUEST, handler, { namespace: CACHE_NAMESPACE, advertise: false });
}

/** The keys that these members hold. */
export async function collectKeys(node: GwyhNode, tag: string, members: readonly MemberId[]): Promise<Set<string>> {
  const query = encode('keyv', { kind: 'tag', id: tag });
  const keys = new Set<string>();
  const ask = async (member: MemberId): Promise<void> => {
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), SILENCE_MS);
    const next = (payload: Uint8Array): void => {
      timer.refresh();
      for (const key of JSON.parse(Buffer.from(payload).toString()) as string[]) keys.add(key);
    };
    const options = { namespace: CACHE_NAMESPACE, member, signal: silence.signal };
    await new Promise(end => {
      node.requestStream(REQUEST, query, { next, complete: end, error: end }, options);
    });
    clearTimeout(timer);
  };
  await Promise.all(members.map(ask));
  return keys;
}

/** Resolves with whether all members answer an empty question. A reply brings its invalidations, or opens a gap. */
export async function hearFromAll(node: GwyhNode, timeoutMs: number): Promise<boolean> {
  if (node.members().length === 0) return true;
  const options = { namespace: CACHE_NAMESPACE, advertised: false, includeSelf: false, timeoutMs };
  return node.requestAll(REQUEST, encode('keyv', { kind: 'tag', id: '' }), options).then(
    results => results.every(({ error }) => error === undefined || meansNoCache(error)),
    () => false,
  );
}

async function writeKeys(request: IncomingRequest, keys: readonly string[]): Promise<void> {
  for (let next = 0; next < keys.length && !request.isCancelled;) {
    const page: string[] = [];
    for (let bytes = 0; next < keys.length; next++) {
      const key = JSON.stringify(keys[next]);
      bytes += Buffer.byteLength(key) + 1;
      if (bytes > REPLY_BYTES && page.length > 0) break;
      page.push(key);
    }
    if (!request.write(Buffer.from(`[${page.join()}]`))) await request.drained();
  }
  request.end();
}
