import { expect, it } from 'vitest';
import { OutgoingEvent } from '../../../../../lib/runtime/groups/owner/outgoing-event.js';
import { NO_BYTES } from '../../../../../lib/runtime/messaging/messages.js';

it.each([
  ['is queued twice', ['queued'], 'queued'],
  ['is sent while it is still in a queue', ['queued'], 'sent'],
  ['is offered while a member has it', ['assigned', 'sent'], 'offered'],
  ['ends twice', ['queued', 'ended'], 'ended'],
])('an event that %s throws, and keeps its state', (_, states, next) => {
  const message = { sequence: 1, group: 'g', attempt: 1, pattern: 'a', payload: NO_BYTES };
  const event = new OutgoingEvent(undefined, message, undefined, 0);
  for (const state of states) event.moveTo(state);
  expect(() => event.moveTo(next)).toThrow(`from "${states.at(-1)}" to "${next}"`);
  expect(event.state).toBe(states.at(-1));
});
