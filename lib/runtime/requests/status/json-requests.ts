/** Requests of tools, whose reply is one JSON value in as many chunks as it needs. */
import type { NodeId } from '../../../engine/index.js';
import type { IncomingRequest, ReplyObserver, RequestOptions } from '../../messaging/request-types.js';
import type { DatagramNetwork } from '../../network/datagram-network.js';
import { GwyhRemoteError, GwyhTimeoutError } from '../request-errors.js';

/** Fits the smallest `maxMessageBytes`. */
export const CHUNK_BYTES = 1_024;
const MAX_REPLY_BYTES = 1_048_576;

interface Caller {
  readonly clock: Pick<DatagramNetwork, 'now' | 'schedule'>;
  requestStream(name: string, payload: Uint8Array, observer: ReplyObserver, options: RequestOptions): unknown;
}

export async function requestJson<Reply>(
  node: Caller,
  name: string,
  body: object,
  options: { readonly namespace: string; readonly member: NodeId; readonly timeoutMs: number },
): Promise<Reply> {
  const { clock } = node;
  const { member, timeoutMs } = options;
  const controller = new AbortController();
  // The request's own timeout ends with the first chunk.
  const cancelTimer = clock.schedule(clock.now() + timeoutMs, () =>
    controller.abort(new GwyhTimeoutError(name, member, `no reply within ${timeoutMs} ms.`)),
  );
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  const next = (chunk: Uint8Array): void => {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > MAX_REPLY_BYTES) controller.abort(new GwyhRemoteError(name, member, 'the reply is too large.'));
  };
  await new Promise((complete, error) => {
    const payload = Buffer.from(JSON.stringify(body));
    node.requestStream(name, payload, { next, complete, error }, { ...options, signal: controller.signal });
  }).finally(cancelTimer);
  return JSON.parse(Buffer.concat(chunks).toString()) as Reply;
}

export function replyJson(request: IncomingRequest, value: unknown): void {
  const json = Buffer.from(JSON.stringify(value));
  for (let start = 0; start < json.length; start += CHUNK_BYTES)
    request.write(json.subarray(start, start + CHUNK_BYTES));
  request.end();
}
