import type { NodeId } from '../base/node-id.js';
import type { MissedReason } from './engine-event.js';
import type { PressureLevel } from './pressure.js';

/** A change that only diagnostics need. It is no `EngineEvent`, because the length of their queue steers the host. */
export type EngineTransition = RouteTransition | LossTransition | GapTransition | PressureTransition;

/** Messages to a member take another way. */
interface RouteTransition {
  readonly subject: 'route';
  readonly member: NodeId;
  readonly state: 'direct' | 'relay';
  readonly via?: NodeId | undefined;
}

/** A stream's receiver has found that datagrams were lost on the direct path, and has their data now. */
interface LossTransition {
  readonly subject: 'loss';
  readonly member: NodeId;
  readonly direction: 'inbound' | 'outbound';
}

/** Events of a member are known to be missing, or are no longer awaited. */
export interface GapTransition {
  readonly subject: 'gap';
  readonly member: NodeId;
  readonly state: 'open' | 'closed' | 'given_up';
  readonly delivery: 'direct' | 'gossip';
  readonly reason?: MissedReason | undefined;
}

interface PressureTransition {
  readonly subject: 'pressure';
  readonly level: keyof typeof PressureLevel;
  /** How late the timer was that found the new level. */
  readonly lagMs: number;
}
