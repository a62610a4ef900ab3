import { ENGINE_DEFAULTS, GwyhEngine, type Keyring, NOTICE_ZONE } from '../../engine/index.js';
import type { DatagramSocket } from '../network/datagram-network.js';
import { isWildcardHost } from '../network/host-port.js';
import { maxDatagramBytes } from '../config/node-settings.js';
import type { NodeParts } from './node-parts.js';

export function makeEngine(parts: NodeParts, keyring: Keyring, socket: DatagramSocket): GwyhEngine {
  const { id, settings, listeners, channels } = parts;
  const { network } = settings;
  return new GwyhEngine(
    {
      id,
      zone: settings.zone,
      keyring,
      // A function, because the socket may move to another port.
      bound: () => (isWildcardHost(socket.address.address) ? undefined : socket.address),
      advertised: settings.advertise,
      strategy: settings.strategy,
      subscriptions: settings.subscriptions,
      isObserver: settings.observer,
      heartbeat: settings.heartbeat,
      maxMessageBytes: settings.maxMessageBytes,
      maxDatagramBytes: maxDatagramBytes(settings, socket),
      forbidsFragments: socket.offload?.isActive,
      reportsOverdueHeartbeats: socket.checkPort !== undefined,
      repairCache: settings.repairCache,
      timeLockMs: settings.timeLockMs,
      receiveBufferBytes: socket.receiveBufferBytes ?? ENGINE_DEFAULTS.receiveBufferBytes,
      isOrdered: settings.ordered,
      isChannelOpen: zone => zone === NOTICE_ZONE || listeners.isChannelOpen(zone),
      isChannelOrdered: zone => zone === NOTICE_ZONE || channels.isOrdered(zone),
      handlerLoad: origin => parts.backlogs.loadOf(origin),
      onTransition: transition => parts.diagnostics.publish(transition),
      random: network.random,
      wallClock: () => network.wallClock(),
    },
    network.now(),
  );
}
