import type { Session } from '../crypto/session.js';

/** What a frame's handler knows of the authentic packet that has carried it. */
export interface Packet {
  readonly session: Session;
  /** Its number in the session. */
  readonly counter: number;
  /** How long it may have waited for this host. */
  readonly waitedMs: number;
}
