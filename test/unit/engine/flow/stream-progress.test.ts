import { beforeEach, describe, expect, it } from 'vitest';
import { StreamProgress } from '../../../../lib/engine/flow/stream-progress.js';
import { GossipLab, ORIGIN_NUMBER } from '../broadcast/gossip-lab.js';
import { loadOf } from './flow-lab.js';

let lab, source, progress;

beforeEach(() => {
  lab = new GossipLab();
  lab.know(ORIGIN_NUMBER, 'east');
  source = lab.link(1);
  lab.segments(source, 1, 10);
  progress = new StreamProgress(lab.stream, undefined, 0);
});

function sampleAfter(ms, load = undefined) {
  lab.pass(ms);
  progress.sample(load && loadOf(load), lab.now);
  return progress;
}

describe('a listener', () => {
  it('is behind after its link has been busy for 200 ms, until it catches up', () => {
    progress.polled(20);
    expect([sampleAfter(199).isBehind, sampleAfter(2).isBehind]).toEqual([false, true]);
    lab.segments(source, 11, 20);
    expect(sampleAfter(1).isBehind).toBe(false);
  });

  it.each([
    [10, false],
    [11, true],
  ])('that lacks %i of a poll’s 80 new sequences is behind: %s', (lacking, isBehind) => {
    progress.polled(90);
    lab.batch(source, 11, 80 - lacking);
    sampleAfter(0).polled(90);
    expect(sampleAfter(500).isBehind).toBe(isBehind);
  });

  it('measures a poll’s increment from the previous poll', () => {
    progress.polled(90);
    lab.batch(source, 11, 78);
    sampleAfter(0).polled(98);
    lab.batch(source, 89, 8);
    sampleAfter(0);
    expect(sampleAfter(500).isBehind).toBe(true);
  });

  it('is behind when a gap is 200 ms old', () => {
    lab.segment(source, 12);
    expect([sampleAfter(199).isBehind, sampleAfter(1).isBehind]).toEqual([false, true]);
  });

  it.each([
    [{}, { isBehind: false, isIdle: true, isWorking: false }],
    [{ room: 5 }, { isBehind: true, isIdle: false, isWorking: false }],
    [{ waiting: 1 }, { isBehind: false, isIdle: true, isWorking: true }],
  ])('with the handler load %j is %j', (load, state) => {
    progress.polled(10);
    expect(sampleAfter(1, load)).toMatchObject(state);
  });

  it('is working, and not idle, while polled sequences are to come', () => {
    progress.polled(11);
    expect(progress).toMatchObject({ isIdle: false, isWorking: true });
  });

  it.each([
    ['is saturated if its source has over half of what is missing', 61, 100, true],
    ['is not saturated if its source is behind too', 60, 100, false],
    ['is not saturated in the first 100 ms', 110, 99, false],
  ])('%s', (_, held, ms, isSaturated) => {
    progress.polled(110);
    lab.stream.link(source).provedToHold(held);
    expect(sampleAfter(ms).isSaturated).toBe(isSaturated);
  });

  it('is not saturated once it has nearly caught up', () => {
    progress.polled(110);
    sampleAfter(500);
    lab.batch(source, 11, 95);
    lab.stream.link(source).provedToHold(110);
    expect(sampleAfter(1).isSaturated).toBe(false);
  });
});

describe('a report', () => {
  it('tells how far the stream is complete, and how far it would be without gaps', () => {
    lab.segments(source, 13, 15);
    expect(sampleAfter(1).report()).toMatchObject({
      settled: 10,
      arrived: 13,
      isFull: false,
      handlers: undefined,
    });
  });

  it('counts reported sequences as arrived', () => {
    lab.stream.window.accountFor(30);
    expect(sampleAfter(1).report()).toMatchObject({ settled: 30, arrived: 30 });
  });

  it('does not go back when the stream turns out to begin earlier', () => {
    const other = new GossipLab();
    other.segment(other.link(1), 50);
    progress = new StreamProgress(other.stream, undefined, 0);
    other.stream.window.expectFrom(41);
    expect(sampleAfter(1).report()).toMatchObject({ settled: 40, arrived: 50 });
  });

  it.each([
    [{ room: 5 }, { handlers: [0, 5], isBusy: false, isFull: false }],
    [
      { room: 5, waiting: 2 },
      { handlers: [2, 5], isBusy: true, isFull: false },
    ],
    [{ room: 5, isFull: true }, { isFull: true }],
  ])('turns the handler load %j into %j', (load, report) => {
    expect(sampleAfter(1, load).report()).toMatchObject(report);
  });
});
