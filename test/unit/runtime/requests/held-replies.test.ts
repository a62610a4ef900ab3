import { expect, it } from 'vitest';
import { NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { INTERNAL, ServerLab } from './server-lab.js';

/** A request was sent a second ago. A message of its member has waited for the event loop for `waitedMs`. */
function setUp({ waitedMs = 0, ...options } = {}) {
  const lab = new ServerLab();
  const member = lab.caller;
  const told = [];
  lab.blockLoop();
  const startedAt = lab.elapsedMs + 2_000;
  const note = what => () => told.push([what, lab.elapsedMs - startedAt]);
  lab.network.schedule(lab.network.now() + 2_000 - waitedMs, () => lab.request({ kind: 'oneWay' }));
  lab.network.advance(1_000);
  const observer = { next: note('reply'), error: note('error') };
  const cancel = lab.node.requestStream('job', NO_BYTES, observer, { member: member.id, ...options });
  lab.network.advance(1_000);
  return { lab, member, told, cancel };
}

it.each([
  ['for 2 s at most behind earlier messages', {}, 2_000],
  ['only until its timeout', { timeoutMs: 1_500 }, 500],
  ['behind messages that have waited for less than 2 s', { waitedMs: 1_999 }, 2_000],
  ['not behind messages that have waited for 2 s', { waitedMs: 2_000 }, 0],
  ['not if nothing precedes it', { waitedMs: -1 }, 0],
  ["not if it answers one of the library's own requests", INTERNAL, 0],
])('a reply waits %s', (_, options, at) => {
  const { lab, member, told } = setUp(options);
  for (let i = 0; i < 2; i++) member.send('reply', 1);
  lab.network.advance(5_000);
  expect(told).toEqual(Array(2).fill(['reply', at]));
});

it.each([
  ['a local error follows the held replies', ({ member }) => member.discardStream(), ['reply', 'error']],
  ['a caller that has cancelled hears nothing of its held replies', ({ cancel }) => cancel(), []],
])('%s', (_, end, heard) => {
  const { lab, member, told, cancel } = setUp();
  member.send('reply', 1);
  end({ member, cancel });
  expect(told).toEqual([]);
  lab.freeLoop();
  lab.network.advance(5_000);
  expect(told).toEqual(heard.map(what => [what, 0]));
});

it('a reply waits for 2 s in a stream that has outlasted its timeout', () => {
  const { lab, member, told } = setUp({ timeoutMs: 1_500, waitedMs: -1 });
  member.send('reply', 1);
  lab.network.advance(1_000);
  member.send('reply', 1);
  lab.network.advance(5_000);
  expect(told.map(([, at]) => at)).toEqual([0, 3_000]);
});
