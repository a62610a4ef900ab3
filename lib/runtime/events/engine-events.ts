import type { BroadcastOrigin, EngineEvent } from '../../engine/index.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Preambles } from '../preambles/preambles.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { IncomingMessages } from './incoming-messages.js';

/** An event of the engine that carries no message, such as a member's change or a loss. */
export type EngineReport = Exclude<EngineEvent, { type: 'broadcast' | 'channel' | 'unicast' }>;

interface Targets {
  readonly messenger: Pick<Messenger, 'receive'>;
  readonly incoming: Pick<IncomingMessages, 'receiveGossiped'>;
  readonly preambles: Pick<Preambles, 'beforeGossipedEvent'>;
  readonly members: { isTool(origin: BroadcastOrigin): boolean };
  readonly onReport: (report: EngineReport) => void;
}

/** Returns the pump's listener, which passes each message to its receiver, and all other events to `onReport`. */
export function routeEngineEvents(targets: Targets): (event: EngineEvent) => void {
  const { messenger, incoming, preambles, members, onReport } = targets;
  return event => {
    switch (event.type) {
      case 'broadcast':
        preambles.beforeGossipedEvent(event.origin, members);
        return incoming.receiveGossiped(APPLICATION_LANE, event);
      case 'unicast':
        return messenger.receive(event);
      case 'channel':
        return incoming.receiveGossiped(event.zone, event.broadcast);
      default:
        return onReport(event);
    }
  };
}
