import type { GwyhEngine, NodeId } from '../../engine/index.js';
import type { Delivery } from './delivery.js';
import type { DatagramSocket } from '../network/datagram-network.js';
import type { BroadcastQueue } from '../messaging/pump/broadcast-queue.js';

/** Only for a process that exits: it packs the next datagram to see if there is one, and discards it. */
export function holdsUnsentAtExit(
  queue: BroadcastQueue,
  delivery: Delivery,
  engine: GwyhEngine,
  socket: DatagramSocket,
): boolean {
  const { sender, groupSender, services } = delivery;
  sender.flush();
  const forListeners = queue.countBroadcasts() + sender.longestQueue.waiting;
  const forGroups = groupSender.events.list().length + services.waiting;
  if (forListeners + forGroups > 0) return true;
  // The queues below also hold the protocol's own messages.
  const unicast = sender.log.unconfirmed + delivery.pending;
  if (unicast + engine.ownMessages.unconfirmed === 0) return false;
  if (!engine.hasHadLink || !engine.hasLink) return true;
  if (unicast > 0 && awaitsSession(engine)) return true;
  return engine.nextTransmit() !== undefined || engine.peers.waitingBytes + socket.queuedBytes > 0;
}

/** Whether a message for one member waits for the handshake with it. */
export function awaitsSession(engine: GwyhEngine, hasEnded = (_id: NodeId): boolean => false): boolean {
  const { unicast } = engine;
  return engine.members.some(
    ({ id }) => unicast.queuedFor(id) > 0 && engine.peer(id) === undefined && !unicast.isBypassed(id) && !hasEnded(id),
  );
}
