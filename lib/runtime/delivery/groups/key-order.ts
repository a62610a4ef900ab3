import type { OutgoingEvent } from './outgoing-event.js';

/** The events of one key that follow its current one. From index `head` on, in the order of their emits. */
interface Followers {
  current: OutgoingEvent;
  events: OutgoingEvent[];
  head: number;
  /** Those of them that were given up while they waited. */
  ended: number;
}

/** Lets one event of each emitter, group and key proceed at a time. Holds nothing for a key without unfinished events. */
export class KeyOrder {
  private readonly keys = new Map<string, Followers>();

  /** @param dequeue takes a `queued` event out of its queue. */
  constructor(private readonly dequeue: (event: OutgoingEvent) => void) {}

  /** Returns whether the event may proceed. Otherwise it is now `blocked`. */
  add(event: OutgoingEvent): boolean {
    if (event.key === undefined || this.addIfFirst(event)) return true;
    event.orderId = idOf(event);
    const followers = this.keys.get(event.orderId)!;
    const { current } = followers;
    // A group that was learned late gets earlier events too.
    const goesFirst = current.state === 'queued' && current.sequence > event.sequence;
    if (goesFirst) {
      this.dequeue(current);
      followers.current = event;
    }
    block(followers, goesFirst ? current : event);
    return goesFirst;
  }

  /** Gives an event a place only if its key has no other. Returns whether it did. */
  addIfFirst(event: OutgoingEvent): boolean {
    if (event.key === undefined) return false;
    const id = idOf(event);
    if (this.keys.has(id)) return false;
    event.orderId = id;
    this.keys.set(id, { current: event, events: [], head: 0, ended: 0 });
    return true;
  }

  /** Marks the event as `ended`. Returns the event that may proceed in its place, if any. */
  remove(event: OutgoingEvent): OutgoingEvent | undefined {
    const { orderId: id, state } = event;
    event.state = 'ended';
    if (id === undefined) return undefined;
    const followers = this.keys.get(id)!;
    if (state === 'blocked') {
      event.route.blocked--;
      followers.ended++;
      compactIfSparse(followers);
      return undefined;
    }
    const next = takeNext(followers);
    if (next === undefined) return void this.keys.delete(id);
    next.route.blocked--;
    followers.current = next;
    return next;
  }

  /** Requires an event that is not `blocked`. */
  hasFollowers({ orderId }: OutgoingEvent): boolean {
    return orderId !== undefined && this.keys.get(orderId)!.events.length > 0;
  }

  /** The events that wait for this one, which is not `blocked`. */
  followersOf({ orderId }: OutgoingEvent): OutgoingEvent[] {
    return orderId === undefined ? [] : blockedIn(this.keys.get(orderId)!);
  }

  *blocked(): Iterable<OutgoingEvent> {
    for (const followers of this.keys.values()) yield* blockedIn(followers);
  }
}

function idOf({ header, route, key }: OutgoingEvent): string {
  return `${header?.origin?.id ?? ''}\0${route.query.member ?? ''}\0${route.group}\0${key}`;
}

function block({ events, head }: Followers, event: OutgoingEvent): void {
  let index = events.length;
  while (index > head && events[index - 1]!.sequence > event.sequence) index--;
  events.splice(index, 0, event);
  event.state = 'blocked';
  event.route.blocked++;
}

function blockedIn({ events, head }: Followers): OutgoingEvent[] {
  return events.slice(head).filter(({ state }) => state === 'blocked');
}

function takeNext(followers: Followers): OutgoingEvent | undefined {
  const { events } = followers;
  while (events[followers.head]?.state === 'ended') {
    followers.head++;
    followers.ended--;
  }
  const next = events[followers.head];
  followers.head++;
  compactIfSparse(followers);
  return next;
}

/** So each removal takes constant time on average, and ended events are not kept in memory. */
function compactIfSparse(followers: Followers): void {
  if (2 * (followers.head + followers.ended) < followers.events.length) return;
  followers.events = blockedIn(followers);
  followers.head = 0;
  followers.ended = 0;
}
