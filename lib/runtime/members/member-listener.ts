import type { MemberEvent } from '../../engine/index.js';

/** Hears of each member that comes up, becomes a suspect, goes down or leaves. Profiles and paths are separate news. */
export interface MemberListener {
  memberChanged(event: MemberEvent, now: number): void;
}
