import { expect, it } from 'vitest';
import { Lab } from './handshake-lab.js';

function start(unreadMs) {
  const lab = new Lab();
  const [initiator, responder] = [lab.node(), lab.node({ unreadMs })];
  const sentBy = node => lab.sent.filter(({ from }) => from === node.endpoint);
  return { lab, initiator, responder, sentBy };
}

it.each([
  { unreadMs: 0, answers: 6 },
  { unreadMs: 4_000, answers: 2 },
])('a swamped responder answers each step of a slow handshake once: %j', ({ unreadMs, answers }) => {
  const { lab, initiator, responder, sentBy } = start(unreadMs);
  // Each message is sent three times before its answer arrives.
  lab.latency = 2_000;
  initiator.dial(responder);
  lab.runFor(15_000);
  expect([responder.established.length, sentBy(responder).length]).toEqual([1, answers]);
});

it.each([1, 2])('a swamped responder repeats its lost answer %i', lost => {
  const { lab, initiator, responder, sentBy } = start(4_000);
  lab.lose = ({ from }) => from === responder.endpoint && sentBy(responder).length === lost;
  initiator.dial(responder);
  lab.runFor(7_000);
  expect(initiator.established).toHaveLength(1);
});

it('a copy of a Hello from another address does not keep the original unanswered', () => {
  const { lab, initiator, responder } = start(4_000);
  initiator.dial(responder);
  lab.runFor(0);
  responder.receive({ address: '10.0.0.99', port: 1 }, lab.sent[0].datagram);
  lab.runFor(500);
  expect(initiator.established).toHaveLength(1);
});
