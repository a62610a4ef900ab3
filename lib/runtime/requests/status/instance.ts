import { hostname } from 'node:os';
import { UNKNOWN_SERVICE } from '../../../shared/index.js';
import { ownApplication } from '../../config/application.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { udpNetwork } from '../../network/udp-network.js';
import type { InstanceInfo } from './status-types.js';

/** A constant, because a bundle has no package.json of this library. A test keeps the two equal. */
const LIBRARY_VERSION = '0.17.0';

export function describeInstance({ service, network, bind }: NodeSettings): InstanceInfo {
  const application = ownApplication();
  return Object.freeze({
    service: service ?? application.name ?? UNKNOWN_SERVICE,
    // A virtual host has no name, and a simulation must send the same bytes on every machine.
    host: network === udpNetwork ? hostname() : bind.host,
    pid: process.pid,
    version: application.version,
    libraryVersion: LIBRARY_VERSION,
    startedAt: Math.round(network.wallClock()),
  });
}
