import { beforeEach, describe, expect, it } from 'vitest';
import { MEMBER, UnicastLab } from '../../../support/engine/unicast-lab.js';

let lab, peer, connection;

/** Sends an event, and returns its frame. */
function emit(now) {
  const body = new Uint8Array(9);
  connection.send({ lane: 0, kind: 1, id: 1, body, isStable: true, content: 'event', ackDelay: 'delayed' }, now);
  connection.transmit(now);
  return lab.takeDirect().at(-1);
}

function acknowledge({ number, end }, now, fields = {}) {
  connection.receiveAck(peer, { number, offset: end, ranges: [], ...fields }, now);
}

/** Leaves a near path whose last event, at 10 ms, needed no prompt ack. */
beforeEach(() => {
  lab = new UnicastLab();
  peer = lab.connect();
  peer.roundTrip.sample(1, 0);
  connection = lab.createConnection();
  acknowledge(emit(0), 1);
  acknowledge(emit(10), 11);
});

describe('a path that has been clean', () => {
  it.each([
    ['nothing has changed', true, () => undefined],
    ['this node has stalled', false, ({ overload }) => overload.woke(400, 400)],
    ['this node is overloaded', false, ({ overload }) => overload.waited(100, 400)],
    ['the member has announced a delay', false, ({ memberDelays }) => memberDelays.record(MEMBER, 2, 400)],
  ])('after %s, asks for the ack of a lone event at once: %s', (_, isPrompt, change) => {
    change(lab.context);
    expect(emit(500).isPrompt).toBe(isPrompt);
  });

  it('stops asking for prompt acks once its round trip rises', () => {
    acknowledge(emit(500), 600);
    expect(emit(750).isPrompt).toBe(false);
  });

  it.each([true, false])('asks for the ack of each event at once if a frame was lost: %s', hasLost => {
    acknowledge(emit(20), 21, { hasLost });
    expect(emit(30).isPrompt).toBe(hasLost);
  });
});
