/** A listener handles an event, or raises `missed`, within this many ms. The other times here are shares of it. */
const PROMISED_MS = 15_000;

/** An emitter reviews its backlogs at this interval, so it may notice a late event this much later. */
export const REVIEW_MS = 1_000;

/** The time that a warning has to cross a full link. */
const TRANSIT_MS = 5_000;

/** An event that has waited this long is late. Its emitter warns, and a listener that expects it gives up. */
export const LATE_MS = PROMISED_MS - TRANSIT_MS - REVIEW_MS;

/**
 * The time between two warnings, or two reminders. The first forewarning or reminder comes after this time too, which
 * leaves the listener `LATE_MS` to wait for a repair, and the message the time of a review to arrive.
 */
export const WARNING_INTERVAL_MS = PROMISED_MS - LATE_MS - 2 * REVIEW_MS;

/** An event that has waited this long is overdue: it would be late before the next warning. */
export const OVERDUE_MS = LATE_MS - WARNING_INTERVAL_MS;

/** An event that has waited this long will be overdue at the next warning. */
export const NEXT_OVERDUE_MS = OVERDUE_MS - WARNING_INTERVAL_MS;

/** If further events become late, a gossiped warning is followed by another within this time. */
export const GOSSIP_INTERVAL_MS = LATE_MS + REVIEW_MS;

/** A gossiped event is late after this time in the send queue. Its warning has to cross several full links. */
export const LATE_IN_QUEUE_MS = PROMISED_MS - LATE_MS;
