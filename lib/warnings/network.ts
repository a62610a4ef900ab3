import type { Entries } from './entry.js';

export const NETWORK_WARNINGS: Entries<'NETWORK'> = {
  GWYH_NETWORK_LOOKUP_FAILED: {
    cause:
      'An entry of `peers` could not be resolved, or its lookup has not answered yet. The name is wrong, no pod is ' +
      'published yet, DNS is blocked, or a discovery function failed. The lookup is retried.',
    remedy:
      'Check `peers`, and allow DNS in the firewall. On Kubernetes, set `publishNotReadyAddresses` on the headless ' +
      'Service.',
  },
  GWYH_NETWORK_FAMILY_MISMATCH: {
    cause: 'A peer has only IPv6 addresses while this instance is bound to IPv4, or the reverse.',
    remedy: 'Change `peers`, or set `bind` to `[::]` to use both address families.',
  },
  GWYH_NETWORK_ADDRESS_UNUSABLE: {
    cause:
      'This instance does not have an ordinary unicast address. Members do not share such an address with each ' +
      'other, so some of them may never find this instance.',
    remedy: 'Set `bind` or `advertise` to an ordinary unicast address.',
  },
  GWYH_NETWORK_SOCKET_ERROR: {
    cause:
      'The operating system reported an error on the UDP socket. The message contains the error code, such as ' +
      '`EPERM`.',
    remedy: 'Check the firewall rules, the routes of the host and the `bind` address.',
  },
  GWYH_NETWORK_MTU_TOO_SMALL: {
    cause: 'The network path to a member drops large UDP datagrams. Only small events can use that path.',
    remedy: 'Raise the MTU of the network or tunnel to at least 1,280 bytes.',
    see: '../operations/production.md#network',
  },
  GWYH_NETWORK_OFFLOAD_DISABLED: {
    cause:
      'Segmentation offload was turned off, because it failed on this socket, or the path to a member drops such ' +
      'datagrams. They are now sent one at a time, which uses more CPU.',
    remedy: 'Update the network driver or plugin, or set `offload: false`.',
    see: '../operations/production.md#segmentation-offload',
  },
};
