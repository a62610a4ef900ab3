import type { NodeId } from '../../../engine/index.js';
import { Kind } from '../../messaging/messages.js';
import { encodeEvents, encodePositions, Flag } from '../messages/direct-messages.js';
import { forEachTopic, splitBatch } from '../log/batch.js';
import type { EventLog } from '../log/event-log.js';
import type { Lane } from '../log/lane.js';
import type { Notices } from '../messages/notices.js';
import { Positions } from '../log/topic.js';

/** Events of this last time are repeated for members that have joined unnoticed, up to these bytes. */
const RECENT_MS = 3_000;
const RECENT_BYTES = 65_536;

/** The limit if a listener has not confirmed some of them. */
const UNCONFIRMED_BYTES = 1_048_576;

/**
 * A closing emitter leaves a lane's last events in the repair caches, for the listeners that it has not reached or not
 * heard of. Positions stand in for the earlier events, so that a listener that lacks one raises `missed`.
 * @param emptyZone the emitter's zone, if it has no other member. Events for just that zone go nowhere, as with gossip.
 */
export function gossipFarewell(
  origin: NodeId,
  lane: Lane,
  settled: readonly string[],
  emptyZone: string | undefined,
  log: EventLog,
  notices: Notices,
  now: number,
): void {
  const batches = log.filter(({ topic, last }) => last > 0 && topic.lane === lane.name);
  let first = batches.length;
  for (let i = first - 1, bytes = 0; i >= 0; i--) {
    const { topic, payloads, holders, at, after } = batches[i]!;
    // An event behind queued gossip has no place in the order yet.
    if ((bytes += payloads.length) > UNCONFIRMED_BYTES || after.last() === Infinity) break;
    const isRecent = bytes <= RECENT_BYTES && now - at < RECENT_MS;
    if (holders > 0 || (isRecent && !topic.zones?.every(zone => zone === emptyZone))) first = i;
  }
  const earlier = new Positions();
  for (const { topic, sequence, at } of lane.expired.all) earlier.record(topic, sequence, at);
  for (const batch of batches.slice(0, first))
    forEachTopic(batch, (topic, last) => earlier.record(topic, last, batch.at));
  notices.send(
    undefined,
    Kind.eventPositions,
    0,
    encodePositions({ origin, lane: lane.name, positions: earlier.all, settled }, now),
  );
  const repeated = batches.slice(first).flatMap(batch => (batch.topics === undefined ? batch : splitBatch(batch)));
  for (const { topic, last, count, payloads, at, after } of repeated) {
    const message = {
      flags: Flag.farewell,
      epoch: 0,
      previous: 0,
      last,
      after: after.last(),
      ageMs: now - at,
      count,
      topic,
      payloads,
    };
    notices.send(undefined, Kind.events, last, encodeEvents(message));
  }
}
