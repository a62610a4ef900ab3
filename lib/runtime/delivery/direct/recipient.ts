import type { NodeId } from '../../../engine/index.js';
import type { Interest } from '../../routing/directory/interest.js';
import type { Place } from '../log/topic.js';

/** A member, as the target of this node's events. */
export interface Recipient extends Place {
  readonly id: NodeId;
  service: string | undefined;
  /** Undefined until its profile has arrived. */
  interest: Interest | undefined;
  /** Whether it is a tool, such as the command line. */
  isVisitor: boolean;
  /** Until then its rate is not judged, monotonic ms. */
  readonly warmAt: number;
  isDown: boolean;
  /** When it last went down, monotonic ms. */
  downSince: number;
  /** Since when it has not acknowledged, monotonic ms. Infinity while it does. */
  silentSince: number;
}
