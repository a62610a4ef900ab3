import type { Session } from '../session.js';

/** Accepted OkBosses remembered. Beyond it the oldest is forgotten, and a replay of it makes one more session. */
export const MAX_RECENT_COOKIES = 1_024;

/** Must exceed the cookie lifetime, or a repeated OkBoss would create a second session. */
const RECENT_COOKIE_MS = 12_000;

/**
 * How often one GoTeam is sent again. An initiator asks at most five times; without a limit, anyone on the path could
 * repeat one OkBoss to have us flood its sender.
 */
export const MAX_GOTEAM_RESENDS = 10;

interface RecentCookie {
  readonly session: Session;
  readonly goTeam: Uint8Array;
  readonly expiresAt: number;
  resends: number;
  /** When the GoTeam was last sent. */
  sentAt: number;
}

/** Sent GoTeams by cookie, so that a repeated OkBoss gets the same reply and creates no new session. */
export class RecentCookies {
  private readonly entries = new Map<string, RecentCookie>();

  find(now: number, cookie: Uint8Array): RecentCookie | undefined {
    const entry = this.entries.get(cookie.toHex());
    return entry !== undefined && now < entry.expiresAt ? entry : undefined;
  }

  add(now: number, cookie: Uint8Array, session: Session, goTeam: Uint8Array): void {
    this.timeout(now);
    if (this.entries.size >= MAX_RECENT_COOKIES) this.entries.delete(this.entries.keys().next().value!);
    this.entries.set(cookie.toHex(), { session, goTeam, expiresAt: now + RECENT_COOKIE_MS, resends: 0, sentAt: now });
  }

  timeout(now: number): void {
    for (const [cookie, entry] of this.entries) {
      if (now < entry.expiresAt) return;
      this.entries.delete(cookie);
    }
  }
}
