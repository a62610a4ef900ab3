import type { HandlerHost } from '../../context/handler-host.js';
import type { BroadcastMeta } from '../../../runtime/index.js';
import { isPromise } from '../../../runtime/base/is-promise.js';
import { decodeEvent, type GossipEvent } from '../../codec/event-codec.js';
import type { EventRoute } from './event-route.js';
import { GwyhContext } from '../../context/gwyh.context.js';

/** What running an event needs from the server. */
export interface GroupEventHost extends HandlerHost {
  readonly counters: { eventsHandled: number };
  hookFailed(pattern: string, error: unknown): void;
  dropUndecodable(error: unknown, meta: BroadcastMeta): void;
}

/**
 * Decodes an event and runs its handlers. Resolves, when they have ended, to the outcome, and never rejects. The
 * emitter has chosen them by the pattern, so a deserializer cannot change it.
 */
export async function runGroupEvent(
  host: GroupEventHost,
  routes: readonly EventRoute[],
  { pattern, payload }: { pattern: string; payload: Uint8Array },
  meta: BroadcastMeta,
): Promise<'done' | 'failed' | 'dropped'> {
  let data: unknown;
  let context: GwyhContext;
  try {
    const sent = decodeEvent(payload);
    const packet = host.deserializer === undefined ? sent : host.deserializer.deserialize(sent, { channel: pattern });
    const event: GossipEvent = isPromise(packet) ? await packet : packet;
    data = event.data;
    context = new GwyhContext(pattern, meta, event.metadata ?? sent.metadata ?? {});
  } catch (error) {
    host.dropUndecodable(error, meta);
    return 'dropped';
  }
  host.counters.eventsHandled++;
  let results: boolean[] = [];
  try {
    await host.withHooks(context, async () => {
      results = await Promise.all(routes.map(route => route.runToEnd(data, context)));
    });
  } catch (error) {
    host.hookFailed(pattern, error);
    return 'failed';
  }
  return results.includes(false) ? 'failed' : 'done';
}
