import { expect, it } from 'vitest';
import { Notices } from '../../../../lib/runtime/delivery/messages/notices.js';
import { Kind } from '../../../../lib/runtime/messaging/messages.js';
import { BroadcastQueue } from '../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { holdChannelMessages } from '../../../support/nodes/late-channels.js';
import { bytes, NodeCluster, text } from '../../../support/nodes/node-cluster.js';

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

it('a gossiped event follows a lost message of a channel with sendAhead', async () => {
  const cluster = new NodeCluster(1);
  const [sender, ...listeners] = await cluster.add(7);
  const logs = listeners.map(node => {
    const log = [];
    node.channel('news', { sendAhead: true }).onBroadcast(payload => log.push(text(payload)));
    node.onBroadcast(() => log.push('event'));
    return log;
  });
  await cluster.pass(2_000);
  // The message's own copies stay away, so only a preamble can bring it.
  listeners.forEach(holdChannelMessages);

  await sender.channel('news', { sendAhead: true }).broadcast(bytes('message'));
  // An event of this size is gossiped even to few listeners.
  void sender.broadcast(new Uint8Array(200_000));
  await cluster.pass(1_000);
  expect(logs).toEqual(listeners.map(() => ['message', 'event']));
});
