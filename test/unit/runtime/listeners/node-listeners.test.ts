import { runInNewContext } from 'node:vm';
import { beforeEach, describe, expect, it } from 'vitest';
import { BroadcastEvent } from '../../../../lib/engine/context/engine-event.js';
import type { BroadcastMeta, LostMessage, MemberInfo } from '../../../../lib/runtime/index.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

const ORIGIN = { id: 'a', zone: 'z' };
const MEMBER: MemberInfo = {
  id: 'a',
  address: '10.0.0.1:1',
  zone: 'z',
  state: 'up',
  feed: false,
  subscriber: false,
  roundTripMs: undefined,
};

const LOST: LostMessage = {
  origin: ORIGIN,
  sequence: 1,
  receivedBytes: 2,
  segments: 3,
  missingSegments: 1,
  reason: 'stalled',
};

let listeners, listenerBacklogs, errors, heard;

beforeEach(() => {
  [errors, heard] = [[], []];
  const logger = { log() {}, warn() {}, error: line => void errors.push(line.replace(/ \[GWYH_\w+\]$/, '')) };
  ({ listeners, listenerBacklogs } = new NodeCluster().create({ logger }).parts);
});

const fail = () => {
  throw new Error('broken listener');
};

const broadcast = () => new BroadcastEvent(ORIGIN, 7, 2, 'b', Uint8Array.of(1, 2, 3, 4), 1, 3);

const deliver = event => listenerBacklogs.deliver('', event);

const hear = (what: string) => () => void heard.push(what);

describe('listeners', () => {
  it('hear what they asked for, in the order of asking', () => {
    listeners.broadcastEvent.add(hear('event'));
    listeners.broadcast.add(hear('first'));
    listeners.broadcast.add(hear('second'));
    listeners.member('up').add(hear('up'));
    listeners.member('down').add(hear('down'));
    listeners.readiness.add(hear('ready'));
    listeners.messageLost.add(hear('lost'));
    deliver(broadcast());
    listeners.member('up').emit(MEMBER);
    listeners.readiness.emit(true);
    listeners.messageLost.emit(LOST);
    expect(heard).toEqual(['event', 'first', 'second', 'up', 'ready', 'lost']);
  });

  it('hear nothing any more once taken off, and taking off twice does no harm', () => {
    const takeOff = [
      listeners.broadcast.add(hear('broadcast')),
      listeners.broadcastEvent.add(hear('event')),
      listeners.member('up').add(hear('up')),
      listeners.readiness.add(hear('ready')),
      listeners.messageLost.add(hear('lost')),
    ];
    for (const off of [...takeOff, ...takeOff]) off();
    deliver(broadcast());
    listeners.member('up').emit(MEMBER);
    listeners.readiness.emit(true);
    listeners.messageLost.emit(LOST);
    expect(heard).toEqual([]);
    expect(listeners.member('up').all).toEqual([]);
  });

  it('that throw are counted and logged with their stack, and the others still hear', () => {
    listeners.broadcastEvent.add(fail);
    listeners.broadcast.add(fail);
    listeners.broadcast.add(hear('broadcast'));
    listeners.member('up').add(fail);
    listeners.member('up').add(hear('up'));
    listeners.readiness.add(fail);
    listeners.readiness.add(hear('ready'));
    deliver(broadcast());
    listeners.member('up').emit(MEMBER);
    listeners.readiness.emit(false);
    expect(heard).toEqual(['broadcast', 'up', 'ready']);
    expect([listeners.errors, errors.length]).toEqual([4, 4]);
    expect(errors[0]).toContain('Error: broken listener\n');
  });

  it('that throw what has no text harm nobody either', () => {
    listeners.broadcastEvent.add(() => {
      throw Object.create(null) as Error;
    });
    listeners.broadcastEvent.add(hear('second'));
    deliver(broadcast());
    expect([heard, errors.length]).toEqual([['second'], 1]);
  });

  it('that throw what is no error are logged with what they threw', () => {
    listeners.readiness.add(() => {
      throw 'text' as unknown as Error;
    });
    listeners.readiness.emit(true);
    expect(errors).toEqual(['A listener threw: text']);
  });

  it('that throw a long error are logged with its start', () => {
    listeners.readiness.add(() => {
      throw 'x'.repeat(10_000);
    });
    listeners.readiness.emit(true);
    expect(errors).toEqual([`A listener threw: ${'x'.repeat(2_000)}... (8000 more characters)`]);
  });

  it('that take themselves off and on again while they hear are told of each event once', () => {
    const again = () => {
      heard.push('ready');
      if (heard.length > 5) return;
      takeOff();
      takeOff = listeners.readiness.add(() => again());
    };
    let takeOff = listeners.readiness.add(() => again());
    listeners.readiness.emit(true);
    expect(heard).toEqual(['ready']);
    listeners.readiness.emit(true);
    expect(heard).toEqual(['ready', 'ready']);
  });

  it('that another listener takes off do not hear of that event any more', () => {
    const takeOff: (() => void)[] = [];
    const takeOthersOff = () => takeOff.forEach(off => off());
    listeners.broadcast.add(takeOthersOff);
    listeners.readiness.add(takeOthersOff);
    takeOff.push(listeners.broadcast.add(hear('broadcast')), listeners.readiness.add(hear('ready')));
    deliver(broadcast());
    listeners.readiness.emit(true);
    expect(heard).toEqual([]);
  });

  it('are all gone after clear()', () => {
    listeners.broadcast.add(hear('broadcast'));
    listeners.broadcastEvent.add(hear('event'));
    listeners.member('left').add(hear('left'));
    listeners.readiness.add(hear('ready'));
    listeners.clear();
    deliver(broadcast());
    listeners.member('left').emit(MEMBER);
    listeners.readiness.emit(true);
    expect(heard).toEqual([]);
  });
});

describe('a broadcast', () => {
  it('is told as a view of its bytes, and what came with it', () => {
    const told: unknown[] = [];
    listeners.broadcast.add((payload, { origin, sequence, hops, receivedFrom }) =>
      told.push([...payload], { origin, sequence, hops, receivedFrom }),
    );
    deliver(broadcast());
    expect(told).toEqual([[2, 3], { origin: ORIGIN, sequence: 7, hops: 2, receivedFrom: 'b' }]);
  });

  it('that somebody keeps holds on to no datagram, and shows none when it is printed', () => {
    const kept: BroadcastMeta[] = [];
    listeners.broadcast.add((_payload, meta) => void kept.push(meta));
    const event = broadcast();
    deliver(event);
    expect([event.bytes.length, event.payload.length]).toEqual([0, 0]);
    expect(Object.keys(kept[0]!)).toEqual(['origin', 'sequence', 'hops', 'receivedFrom']);
  });

  it('leaves the payloads alone that were told', () => {
    const payloads: Uint8Array[] = [];
    listeners.broadcast.add(payload => void payloads.push(payload));
    deliver(broadcast());
    expect(payloads).toEqual([Uint8Array.of(2, 3)]);
  });
});

const failLater = () => Promise.reject(new Error('late'));

it('listeners that are async functions may throw, too', async () => {
  listeners.broadcast.add(failLater);
  listeners.member('up').add(failLater);
  listeners.messageLost.add(failLater);
  listeners.readiness.add(failLater);
  deliver(new BroadcastEvent(ORIGIN, 1, 1, 'b', Uint8Array.of(1), 0, 1));
  listeners.member('up').emit(MEMBER);
  listeners.messageLost.emit(LOST);
  listeners.readiness.emit(true);
  await new Promise(resolve => setImmediate(resolve));
  expect(listeners.errors).toBe(4);
  expect(errors).toHaveLength(4);
});

it('logs the stack of an error from another realm', () => {
  const error = runInNewContext('new (class extends Error { toString() { return "no stack"; } })("broken")');
  listeners.readiness.add(() => {
    throw error;
  });
  listeners.readiness.emit(true);
  expect(errors).toEqual([`A listener threw: ${error.stack}`]);
});
