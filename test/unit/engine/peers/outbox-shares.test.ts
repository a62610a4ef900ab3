import { describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { Outbox, Priority } from '../../../../lib/engine/peers/outbox.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, idOf } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';

const NAMES = Object.keys(Priority);

/** The initials of the priorities of the next frames. */
const take = (outbox, count) =>
  Array.from({ length: count }, () => outbox.shift(Infinity, true) && NAMES[outbox.lastPriority][0]).join('');

function fill(outbox, names, count = 20, size = 300) {
  for (const name of names) for (let i = 0; i < count; i++) outbox.push(Priority[name], new Uint8Array(size));
  return outbox;
}

const segment = (origin, sequence) =>
  pack([Frame.segment, 1, nodeIdToBytes(idOf(origin)), 1, sequence, 0, 1, new Uint8Array(100)]);

describe('frames of equal size', () => {
  it.each([
    [['event', 'unicast'], 'ueueueue'],
    [['event', 'bulk'], 'eeebeeeb'],
    [['event', 'repair'], 'erererer'],
    [['ihave', 'bulk'], 'bbbbbbbb'],
  ])('of %j leave in the order %s', (names, order) => {
    expect(take(fill(new Outbox(1e6), names), 8)).toBe(order);
  });

  it.each([
    ['unicast', 'event', 'ueue'],
    ['event', 'unicast', 'ueue'],
    ['event', 'bulk', 'eeeb'],
    ['event', 'repair', 'erer'],
    ['bulk', 'event', 'eeeb'],
    ['repair', 'event', 'erer'],
  ])('of %s that had the link alone gain or owe nothing when %s joins: %s', (first, second, order) => {
    const outbox = fill(new Outbox(1e6), [first]);
    take(outbox, 10);
    expect(take(fill(outbox, [second]), 4)).toBe(order);
  });
});

describe('an outbox', () => {
  it.each([
    [['bulk', 'repair'], { isBulkNext: true, hasBulk: true, hasIhaves: false }],
    [['bulk', 'event'], { isBulkNext: false, hasBulk: true }],
    [['bulk', 'control'], { isBulkNext: false, hasControl: true, controlFrames: 20 }],
    [['ihave', 'unicast'], { isBulkNext: false, hasIhaves: true, unicastBytes: 6_000, nextUnicastBytes: 300 }],
  ])('with %j reports %j', (names, expected) => {
    expect(fill(new Outbox(1e6), names)).toMatchObject(expected);
  });

  it('holds only the new frames after it was cleared', () => {
    const outbox = fill(new Outbox(1e6), NAMES);
    outbox.clear();
    expect([take(fill(outbox, ['ihave'], 1), 2), outbox.unicastBytes, outbox.unicastBytesIn(0)]).toEqual(['i', 0, 0]);
  });

  it('drops from the lane with the most bytes, repairs first', () => {
    const outbox = new Outbox(1e6);
    for (const lane of [1, 3])
      for (const sequence of [1, 2]) outbox.push(Priority.event, segment(lane, sequence), lane);
    ['event', 'bulk', 'repair'].forEach((name, i) => outbox.push(Priority[name], segment(2, i + 1), 2));
    expect([outbox.dropOldest(), outbox.waitingRepairs, outbox.frames]).toEqual([1, 0, 6]);
    expect([outbox.bytes, outbox.retractionCost(2)]).toEqual([6 * segment(1, 1).length, 2]);
  });

  it("retracts a stream's events and bulk, but not its repairs or other streams", () => {
    const outbox = new Outbox(1e6);
    ['event', 'bulk', 'repair'].forEach((name, i) => outbox.push(Priority[name], segment(1, i + 1)));
    outbox.push(Priority.event, segment(2, 1));
    expect(outbox.retract({ idBytes: nodeIdToBytes(idOf(1)), boot: 1, tag: -1 }, 0)).toBe(2);
    expect([outbox.bytes, take(outbox, 2), outbox.isEmpty]).toEqual([2 * segment(1, 1).length, 'er', true]);
  });

  it.each([
    ['event', true, { crowded_out: 1, outbox_full: 0 }],
    ['bulk', true, { crowded_out: 1, outbox_full: 0 }],
    ['repair', false, { crowded_out: 0, outbox_full: 1 }],
  ])('that is full takes a frame of %s in place of an old one: %s', (name, isTaken, drops) => {
    const lab = new EngineLab();
    const peer = lab.meet(1);
    lab.peers.send(peer, Priority.event, segment(1, 1));
    peer.outbox.push(Priority.unicast, new Uint8Array(4 * 1_024 * 1_024 - peer.outbox.bytes));
    expect(lab.peers.send(peer, Priority[name], segment(1, 2))).toBe(isTaken);
    expect(lab.context.counters.drops).toMatchObject(drops);
  });
});
