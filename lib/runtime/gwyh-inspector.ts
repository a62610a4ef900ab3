import type { NodeId } from '../engine/index.js';
import { delay } from './config/scalars.js';
import type { GwyhNode } from './gwyh-node.js';
import { GwyhRemoteError, GwyhTimeoutError } from './requests/request-errors.js';
import type { NodeStatus, PathState } from './status/status-types.js';
import { STATUS_NAMESPACE } from './base/reserved-names.js';

const MAX_REPLY_BYTES = 1_048_576;

/**
 * Queries the status service that every node runs. Methods take member ids, the node's own included. They reject like
 * `GwyhNode.request()`: with a GwyhUnsupportedError if the member's version has no status service.
 *
 * @publicApi
 */
export class GwyhInspector {
  private readonly timeoutMs: number;

  /** @param options.timeoutMs How long to wait for a member. Default: 5,000. */
  constructor(
    private readonly node: GwyhNode,
    { timeoutMs = 5_000 }: { timeoutMs?: number } = {},
  ) {
    this.timeoutMs = delay(timeoutMs, 'timeoutMs');
  }

  /** Asks a member for its status. Rejects like `GwyhNode.request()`. */
  status(member: NodeId): Promise<NodeStatus> {
    return this.ask(member, 'status');
  }

  /** Makes a member broadcast a probe, which applications do not see. Resolves with its id in `NodeStatus.probes`. */
  probe(origin: NodeId): Promise<string> {
    return this.ask(origin, 'probe');
  }

  /** Makes one member test its path to another with small and full datagrams. Takes up to three times the timeout. */
  checkPath(from: NodeId, to: NodeId): Promise<PathState> {
    return this.ask(from, 'path', { to, timeoutMs: this.timeoutMs }, 3 * this.timeoutMs);
  }

  private async ask<Answer>(member: NodeId, name: string, body = {}, timeoutMs = this.timeoutMs): Promise<Answer> {
    const { clock } = this.node;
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
    const options = { namespace: STATUS_NAMESPACE, member, timeoutMs, signal: controller.signal };
    await new Promise((complete, error) => {
      this.node.requestStream(name, Buffer.from(JSON.stringify(body)), { next, complete, error }, options);
    }).finally(cancelTimer);
    return JSON.parse(Buffer.concat(chunks).toString()) as Answer;
  }
}
