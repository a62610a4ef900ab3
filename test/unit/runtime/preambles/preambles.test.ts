import { expect, it } from 'vitest';
import { Notices } from '../../../../lib/runtime/delivery/messages/notices.js';
import { Kind } from '../../../../lib/runtime/messaging/messages.js';
import { BroadcastQueue } from '../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

const ID = 'ab'.repeat(16);
const CHANNEL_ID = '\0news';

it.each([0, 12, 14, 15, 20])('behind %i queued notices, an event in a notice follows all its preambles', queued => {
  let isBlocked = true;
  const kinds = [];
  const send = payload => {
    if (isBlocked) return 'queue_full';
    kinds.push(payload[16]);
    return 'accepted';
  };
  const queue = new BroadcastQueue(send, 16_384, () => {});
  const notices = new Notices(ID, queue, Infinity, () => {});
  const { preambles } = new NodeCluster().create().parts;
  preambles.open(CHANNEL_ID, undefined);
  const emit = () => {
    notices.sendPreambles(preambles);
    notices.send(ID, Kind.events, 1, new Uint8Array(1));
  };

  for (let i = 0; i < queued; i++) notices.send(ID, Kind.eventProgress, 0, new Uint8Array(1));
  for (let i = 0; i < 3; i++) preambles.numberMessage(CHANNEL_ID, new Uint8Array(800));
  emit();
  isBlocked = false;
  queue.retry();
  // Its sender repeats an event that the queue has refused.
  emit();
  expect(kinds.slice(0, kinds.indexOf(Kind.events)).filter(kind => kind === Kind.preamble)).toHaveLength(3);
});
