import {
  GwyhBusyError,
  type GwyhNode,
  GwyhNoHandlerError,
  GwyhNotReadyError,
  GwyhUnsupportedError,
  type MemberResult,
} from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { CACHE_NAMESPACE, type Invalidation, type MemberId, type CacheTopic } from '../base/invalidation.js';
import type { Departures } from './departures.js';
import { encode } from './invalidation-codec.js';
import { GwyhUnconfirmedError } from './unconfirmed-error.js';

export const CONFIRM_REQUEST = 'invalidate';

export function meansNoCache(error: unknown): boolean {
  return error instanceof GwyhNoHandlerError || error instanceof GwyhUnsupportedError;
}

/** Both sides of `confirm`, which sends an invalidation as a request too. */
export class Confirmation {
  constructor(
    private readonly node: GwyhNode,
    private readonly departures: Departures,
    receive: (payload: Uint8Array, from: MemberId) => void,
  ) {
    cacheInternalsOf(node).serveReserved(
      CONFIRM_REQUEST,
      request => {
        receive(request.payload, request.from.id);
        request.end();
      },
      { namespace: CACHE_NAMESPACE, advertise: false, answerWhileLeaving: true },
    );
  }

  /** Asks every member, since the advertisement of a new cache could still be in flight. */
  async confirm(topic: CacheTopic, invalidation: Invalidation, timeoutMs: number): Promise<void> {
    await this.node.start();
    const deadline = this.node.clock.now() + timeoutMs;
    const payload = encode(topic, invalidation);
    let results = await this.ask(payload, timeoutMs);
    // After a few seconds without a member, a node takes itself for the cluster's first, and asks nobody.
    if (results.length === 0 && cacheInternalsOf(this.node).explainFailedJoin() !== undefined) {
      await this.awaitJoin(deadline);
      results = await this.ask(payload, this.msUntil(deadline));
    }
    const failures = results.flatMap(({ member, error }) =>
      error === undefined || meansNoCache(error) ? [] : [{ member, error }],
    );
    if (failures.length === 0) return;
    // Up to release 0.5.0, a member refuses the request between its close and its leave.
    const refusing = failures.filter(({ error }) => error instanceof GwyhBusyError).map(({ member }) => member.id);
    await this.departures.awaitLeave(refusing, deadline);
    // A cache serves nothing once its node has begun to close.
    const unconfirmed = failures.filter(({ member }) => !this.departures.hasLeft(member.id));
    if (unconfirmed.length > 0) throw new GwyhUnconfirmedError(unconfirmed);
  }

  private ask(payload: Uint8Array, timeoutMs: number): Promise<MemberResult[]> {
    const options = { namespace: CACHE_NAMESPACE, advertised: false, includeSelf: false, timeoutMs };
    return this.node.requestAll(CONFIRM_REQUEST, payload, options);
  }

  private async awaitJoin(deadline: number): Promise<void> {
    try {
      await this.node.ready({ timeoutMs: this.msUntil(deadline) });
    } catch (error) {
      if (!(error instanceof GwyhNotReadyError)) throw error;
    }
    // The node may have turned out to be a seed in the meantime, or be ready only through a visitor.
    const cause = cacheInternalsOf(this.node).explainFailedJoin();
    if (cause !== undefined)
      throw new GwyhUnconfirmedError([], `The invalidation has reached nobody: this node has never joined. ${cause}`);
  }

  private msUntil(deadline: number): number {
    return Math.max(1, Math.ceil(deadline - this.node.clock.now()));
  }
}
