import type { NodeId } from '../../engine/index.js';
import type { Tags } from '../config/tags.js';

/**
 * A snapshot of another cluster member.
 *
 * @publicApi
 */
export interface MemberInfo {
  /** The node's id, which is new at each start. */
  readonly id: NodeId;
  /** `host:port`. */
  readonly address: string;
  /** The node's `zone` option. */
  readonly zone: string;
  /** Empty until they arrive, shortly after the member's `up` event. */
  readonly tags: Tags;
  /** Arrives with the tags, from members that have tags, serve requests or are in a queue group. */
  readonly service?: string;
  /** The host name. Arrives with `service`. */
  readonly host?: string;
  /** As this node sees it. A `suspect` member does not answer, and becomes `down` unless it refutes that in time. */
  readonly state: 'up' | 'suspect' | 'down' | 'left';
  /** Whether this node subscribes to the member. */
  readonly feed: boolean;
  /** Whether the member subscribes to this node. */
  readonly subscriber: boolean;
  /** Smoothed round trip in milliseconds, where a link exists. */
  readonly roundTripMs: number | undefined;
}

/** What logs and errors call a member. */
export interface MemberName {
  readonly service: string;
  readonly host: string;
}
