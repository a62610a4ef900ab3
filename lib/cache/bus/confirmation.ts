import { GwyhBusyError, GwyhNoHandlerError, type GwyhNode, GwyhUnsupportedError } from '../../runtime/index.js';
import { CACHE_NAMESPACE, type Invalidation, type MemberId, type Topic } from '../base/invalidation.js';
import { Departures } from './departures.js';
import { encode } from './invalidation-codec.js';
import { GwyhUnconfirmedError } from './unconfirmed-error.js';

const REQUEST = 'invalidate';

/** Both sides of `confirm`, which sends an invalidation as a request too. */
export class Confirmation {
  private readonly departures: Departures;

  constructor(
    private readonly node: GwyhNode,
    receive: (payload: Uint8Array, from: MemberId) => void,
  ) {
    this.departures = new Departures(node);
    node.serveReserved(
      REQUEST,
      request => {
        receive(request.payload, request.from.id);
        request.end();
      },
      { namespace: CACHE_NAMESPACE, advertise: false, answerWhileLeaving: true },
    );
  }

  /** Asks every member, since the advertisement of a new cache could still be in flight. */
  async confirm(topic: Topic, invalidation: Invalidation, timeoutMs: number): Promise<void> {
    await this.node.start();
    const options = { namespace: CACHE_NAMESPACE, advertised: false, includeSelf: false, timeoutMs };
    const deadline = this.node.clock.now() + timeoutMs;
    const results = await this.node.requestAll(REQUEST, encode(topic, invalidation), options);
    const failures = results.flatMap(({ member, error }) => {
      const hasNoCache = error instanceof GwyhNoHandlerError || error instanceof GwyhUnsupportedError;
      return error === undefined || hasNoCache ? [] : [{ member, error }];
    });
    if (failures.length === 0) return;
    // Up to release 0.5.0, a member refuses the request between its close and its leave.
    const refusing = failures.filter(({ error }) => error instanceof GwyhBusyError).map(({ member }) => member.id);
    await this.departures.awaitLeave(refusing, deadline);
    // A cache serves nothing once its node has begun to close.
    const unconfirmed = failures.filter(({ member }) => !this.departures.hasLeft(member.id));
    if (unconfirmed.length > 0) throw new GwyhUnconfirmedError(unconfirmed);
  }
}
