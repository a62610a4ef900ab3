import { formatEndpoint, isUnset, toBoolean, transportInternalsOf } from '../../runtime/internal.js';
import type { GwyhNode, NodeId, WithStrings } from '../../runtime/index.js';
import type { GwyhServer } from '../server/gwyh.server.js';

/** The result of a {@link GwyhHealthIndicator} check. */
export interface GwyhHealth {
  /** `up` while listening. `requireJoin` and `requireReady` add conditions. */
  readonly status: 'up' | 'down';
  /** Why the status is `down`. */
  readonly reason?: string;
  /** Whether the node can exchange broadcasts with the cluster. */
  readonly ready: boolean;
  /** The node's id, which is new at each start. */
  readonly id: NodeId;
  /** The node's `zone` option. */
  readonly zone: string;
  /** `host:port`, while listening. */
  readonly address?: string;
  /** The number of other live members. */
  readonly members: number;
  /** The number of peers that this node subscribes to. */
  readonly feeds: number;
  /** The number of peers that subscribe to this node. */
  readonly subscribers: number;
}

/**
 * Options of a `GwyhHealthIndicator` check.
 *
 * @publicApi
 */
export interface GwyhHealthOptions {
  /**
   * Whether a node that is not ready is reported as down. Default: false, because the first instance of a deployment
   * has no peers, and would never find any where discovery depends on readiness.
   */
  requireReady?: boolean;
  /**
   * Whether the node is reported as down until it has joined its cluster once, or has found its own address in `peers`.
   * A single replica passes, and so do the last survivor and a node without `peers`. Default: false, because the first
   * instance would never pass where discovery lists only healthy instances.
   */
  requireJoin?: boolean;
}

/**
 * Reports the node's health. Compatible with `@nestjs/terminus`, which is optional:
 * `health.check([() => gwyh.isHealthy('gossip')])`.
 *
 * @publicApi
 */
export class GwyhHealthIndicator {
  /** `GwyhModule` provides an instance, so you can inject it. */
  constructor(
    private readonly node: GwyhNode,
    private readonly server: GwyhServer,
  ) {}

  /** Never throws. The status is `down` before the socket is bound and during shutdown. */
  check({ requireReady = false, requireJoin = false }: WithStrings<GwyhHealthOptions> = {}): GwyhHealth {
    const { node } = this;
    const reason = this.reasonDown(isOn(requireReady), isOn(requireJoin));
    return {
      status: reason === undefined ? 'up' : 'down',
      ...(reason !== undefined && { reason }),
      ...(this.server.isListening && { address: formatEndpoint(node.address) }),
      ready: node.isReady,
      id: node.id,
      zone: node.zone,
      members: node.members().length,
      feeds: node.feedCount,
      subscribers: node.subscriberCount,
    };
  }

  /** The result of {@link check} under `key`, in the Terminus format. Does not throw when the status is `down`. */
  isHealthy<Key extends string>(key: Key, options?: WithStrings<GwyhHealthOptions>): Record<Key, GwyhHealth> {
    return { [key]: this.check(options) } as Record<Key, GwyhHealth>;
  }

  private reasonDown(requireReady: boolean, requireJoin: boolean): string | undefined {
    if (!this.server.isListening) return 'not listening: the application is starting or shutting down';
    if (this.node.isClosed) return 'the node was closed';
    const cause = requireJoin ? transportInternalsOf(this.node).explainPendingJoin() : undefined;
    if (cause !== undefined) return `not joined yet, and not among its own seeds. ${cause}`;
    return requireReady && !this.node.isReady ? 'not connected to any other node' : undefined;
  }
}

function isOn(flag: unknown): boolean {
  return toBoolean(flag) ?? !isUnset(flag);
}
