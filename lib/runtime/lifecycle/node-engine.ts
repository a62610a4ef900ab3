import { ENGINE_DEFAULTS, type EngineOptions, GwyhEngine, type Keyring, type NodeId } from '../../engine/index.js';
import type { DatagramSocket } from '../network/datagram-network.js';
import { isWildcardHost } from '../network/host-port.js';
import { maxDatagramBytes, type NodeSettings } from '../config/node-settings.js';

/** Creates the engine for a bound socket. */
export function makeEngine(
  id: NodeId,
  settings: NodeSettings,
  keyring: Keyring,
  socket: DatagramSocket,
  host: Required<Pick<EngineOptions, 'isChannelOpen' | 'isChannelOrdered' | 'handlerLoad'>>,
): GwyhEngine {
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
      repairCache: settings.repairCache,
      timeLockMs: settings.timeLockMs,
      receiveBufferBytes: socket.receiveBufferBytes ?? ENGINE_DEFAULTS.receiveBufferBytes,
      isOrdered: settings.ordered,
      ...host,
      random: network.random,
      wallClock: () => network.wallClock(),
    },
    network.now(),
  );
}
