import { setImmediate } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { beforeEach, describe, expect, it } from 'vitest';
import { BroadcastEvent } from '../../../../lib/engine/index.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

const ORIGIN = { id: 'a', zone: 'z' };

let node, listeners, errors, heard;
beforeEach(() => {
  [errors, heard] = [[], []];
  const logger = { log() {}, warn() {}, error: line => void errors.push(line.replace(/ \[GWYH_\w+\]$/, '')) };
  node = new NodeCluster().create({ logger });
  ({ listeners } = node.parts);
});

function deliver() {
  const event = new BroadcastEvent(ORIGIN, 7, 2, 'b', Uint8Array.of(1, 2, 3, 4), 1, 3);
  node.parts.listenerBacklogs.deliver('', event);
  return event;
}

const hear = what => () => void heard.push(what);
const thrower = thrown => () => {
  throw thrown;
};

describe('listeners', () => {
  it('hear in the order in which they were added, after the server', () => {
    node.onBroadcast(hear('first'));
    node.onBroadcast(hear('second'));
    listeners.broadcastEvent.add(hear('server'));
    deliver();
    expect(heard).toEqual(['server', 'first', 'second']);
  });

  it('that are removed during an event do not hear of it', () => {
    node.onBroadcast(() => remove());
    const remove = node.onBroadcast(hear('removed'));
    node.onBroadcast(hear('last'));
    deliver();
    remove();
    expect(heard).toEqual(['last']);
  });

  it('that are added during an event hear from the next one on', () => {
    const late = hear('late');
    node.onBroadcast(() => node.onBroadcast(late));
    deliver();
    expect(heard).toEqual([]);
    deliver();
    expect(heard).toEqual(['late']);
  });

  it('are all gone after clear()', () => {
    const named = 'broadcast broadcastEvent messageLost missed readiness partition leave silentDeparture end';
    const lists = [...named.split(' ').map(name => listeners[name]), listeners.member('up'), listeners.channel('chat')];
    for (const list of lists) list.add(hear('called'));
    expect(['chat', 'cache'].map(listeners.isChannelOpen)).toEqual([true, false]);
    listeners.clear();
    for (const list of lists) list.emit();
    expect([heard, listeners.isChannelOpen('chat')]).toEqual([[], false]);
  });

  const error = new Error('broken listener');
  const foreign = runInNewContext('new (class extends Error { toString() { return "no stack"; } })("broken")');

  it.each([
    ['throw an error', thrower(error), error.stack],
    ['reject', () => Promise.reject(error), error.stack],
    ['throw an error from another realm', thrower(foreign), foreign.stack],
    ['throw a string', thrower('text'), 'text'],
    ['throw a long one', thrower('x'.repeat(10_000)), `${'x'.repeat(2_000)}... (8000 more characters)`],
    ['throw what has no text', thrower(Object.create(null)), ''],
  ])('that %s are counted and logged, and the others still hear', async (_, listener, text) => {
    node.onBroadcast(listener);
    node.onBroadcast(hear('other'));
    deliver();
    await setImmediate();
    expect([heard, node.metrics().listenerErrors]).toEqual([['other'], 1]);
    expect(errors).toEqual([expect.stringContaining(`A listener threw: ${text}`)]);
  });
});

it('a listener can keep a payload and what came with it, which holds on to no datagram', () => {
  node.onBroadcast((payload, meta) => heard.push(payload, meta));
  const event = deliver();
  const [payload, meta] = heard;
  expect([payload, event.bytes.length]).toEqual([Uint8Array.of(2, 3), 0]);
  expect({ ...meta }).toEqual({ origin: ORIGIN, sequence: 7, hops: 2, receivedFrom: 'b' });
});
