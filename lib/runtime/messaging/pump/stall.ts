/**
 * Max nodes per process that announce themselves alive after a stall. A node that does not may be declared dead if it
 * stalls again, but hundreds of announcements at once overload the machine.
 */
export const MAX_STALL_ANNOUNCEMENTS = 8;

/** Announcements within this time belong to one stall, ms. */
const TOGETHER_MS = 5_000;

/** Keyed by the network, which the nodes of a process share. */
const announcers = new WeakMap<object, { since: number; count: number }>();

/** Counts an announcement and returns whether it is within the limit. */
export function mayAnnounceAfterStall(network: object, now: number): boolean {
  let known = announcers.get(network);
  if (known === undefined || now - known.since >= TOGETHER_MS) {
    known = { since: now, count: 0 };
    announcers.set(network, known);
  }
  known.count++;
  return known.count <= MAX_STALL_ANNOUNCEMENTS;
}
