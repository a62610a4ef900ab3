import { readUint } from '../../../engine/index.js';
import { decodeGroupMessage } from '../../messaging/group-messages.js';
import { NO_BYTES } from '../../messaging/messages.js';
import type { GossipOrder } from './gossip-order.js';
import type { Content, ServiceEntry } from './service-entry.js';
import type { Topic } from './topic.js';

/** Before each payload. */
export const LENGTH_BYTES = 4;

/** Consecutive events of one audience. The log and the backlogs of its listeners share it. */
export interface Batch {
  /** The topic of the last event, and that of each event if they differ. */
  topic: Topic;
  topics: Topic[] | undefined;
  /** The sequence of the last event. 0 for gossiped events, which are kept only for queue groups. */
  last: number;
  /** The first event's sequence in queue groups, or 0 if they do not get it. */
  readonly groupSequence: number;
  /** The pattern that queue groups match, if it is not the topic's. */
  readonly groupPattern: string | undefined;
  count: number;
  payloads: Uint8Array;
  /** When it was sealed, monotonic ms. That is in the turn of its last event, and never before that event. */
  at: number;
  readonly after: GossipOrder;
  /** This node's last broadcast sequence at that time, in any lane. */
  readonly broadcastSequence: number;
  /** The backlogs that hold it, and those of them that have not sent it yet. */
  holders: number;
  unsent: number;
  /** Whether a listener has confirmed it, or it was counted as undelivered. */
  isSettled: boolean;
  /** Whether a backlog has dropped it although its listener wanted it. */
  isDropped: boolean;
  /** The memory of its payloads, for a later batch to reuse. Undefined if a unicast queue may still refer to it by then. */
  page: Uint8Array | undefined;
  /** Set for an event for one service, which is alone in its batch. */
  readonly entry: ServiceEntry | undefined;
}

/** An empty payload stands for an event for one service that the listener will not get. */
const LOSS = { count: 1, payloads: new Uint8Array(LENGTH_BYTES) };
const NOTHING = { count: 0, payloads: NO_BYTES };

/** What a message holds of a batch. */
export function contentOf(batch: Batch, content: Content = 'event'): Pick<Batch, 'count' | 'payloads'> {
  if (content === 'event') return batch;
  return content === 'loss' ? LOSS : NOTHING;
}

/** Whether the only event in these payloads exceeds a listener's limit. The header of a service's event does not count. */
export function isTooLong(topic: Topic, payloads: Uint8Array, maxBytes: number): boolean {
  if (payloads.length - LENGTH_BYTES <= maxBytes) return false;
  if (topic.service === undefined) return true;
  return (decodeGroupMessage(payloads.subarray(LENGTH_BYTES))?.payload.length ?? Infinity) > maxBytes;
}

/** Views of a batch with one event each. */
export function splitBatch(batch: Batch): Batch[] {
  const { topic, topics, last, groupSequence, count, payloads } = batch;
  let end = 0;
  return Array.from({ length: count }, (_, i) => {
    const start = end;
    end += LENGTH_BYTES + readUint(payloads, start, LENGTH_BYTES);
    return {
      ...batch,
      topic: topics?.[i] ?? topic,
      topics: undefined,
      last: last && last - count + 1 + i,
      groupSequence: groupSequence && groupSequence + i,
      count: 1,
      payloads: payloads.subarray(start, end),
    };
  });
}

/** Visits the batch's topics, each with the sequence and number of the events that it stands for. */
export function forEachTopic(batch: Batch, visit: (topic: Topic, last: number, count: number) => void): void {
  const { topic, topics, last, count } = batch;
  if (topics === undefined) visit(topic, last, count);
  else for (let i = 0; i < count; i++) visit(topics[i]!, last - count + 1 + i, 1);
}
