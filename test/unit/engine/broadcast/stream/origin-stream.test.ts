import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ArrivalTimes } from '../../../../../lib/engine/broadcast/stream/arrival-times.js';
import { OriginStream } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { MAX_ORIGINS, OriginTable } from '../../../../../lib/engine/broadcast/stream/origin-table.js';
import { ForwardingMode } from '../../../../../lib/engine/wire/frame.js';
import { EngineLab } from '../../../../support/engine/engine-lab.js';

/** @param prefix the first 32 bits: with few different ones nearly all ids collide. */
function idBytes(prefix: number, rest: number): Uint8Array {
  const words = new DataView(new ArrayBuffer(16));
  words.setUint32(0, prefix);
  words.setUint32(12, rest);
  return new Uint8Array(words.buffer);
}

const streamOf = (prefix: number, rest: number) => new OriginStream(idBytes(prefix, rest), 1, 1, 0);

describe('the table of origins', () => {
  it('tells ids apart that begin with the same 32 bits', () => {
    const table = new OriginTable();
    const streams = [0, 1, 2].map(rest => streamOf(0xff, rest));
    for (const stream of streams) table.add(stream);
    for (let rest = 0; rest < 3; rest++) expect(table.find(idBytes(0xff, rest))).toBe(streams[rest]);
    expect(table.find(idBytes(0xff, 3))).toBeUndefined();
    expect(table.find(idBytes(0, 0))).toBeUndefined();
  });

  it('agrees with a map of whole ids, whatever is added and removed', async () => {
    const step = fc.record({ prefix: fc.nat(2), rest: fc.nat(4), isAdded: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), steps => {
        const table = new OriginTable();
        const model = new Map<string, OriginStream>();
        for (const { prefix, rest, isAdded } of steps) {
          const key = `${prefix}/${rest}`;
          const known = model.get(key);
          expect(table.find(idBytes(prefix, rest))).toBe(known);
          if (isAdded && known === undefined) {
            const stream = streamOf(prefix, rest);
            table.add(stream);
            model.set(key, stream);
          } else if (!isAdded) {
            table.remove(known ?? streamOf(prefix, rest));
            model.delete(key);
          }
          expect(table.size).toBe(model.size);
          expect(new Set(table)).toEqual(new Set(model.values()));
        }
      }),
      { seed: 1, numRuns: 200 },
    );
  });

  it('can be emptied while it is walked through', () => {
    const table = new OriginTable();
    for (let i = 0; i < 30; i++) table.add(streamOf(i % 3, i));
    for (const stream of table) table.remove(stream);
    expect([table.size, [...table].length]).toEqual([0, 0]);
  });

  it('takes no more when it is full, and takes one again when one has gone', () => {
    const table = new OriginTable();
    const streams = Array.from({ length: MAX_ORIGINS }, (_, i) => streamOf(i, i));
    const last = streams.at(-1);
    expect(streams.filter(stream => table.add(stream)).length).toBe(MAX_ORIGINS);
    expect(table.add(streamOf(1, 2 ** 31))).toBe(false);
    expect(table.find(idBytes(1, 2 ** 31))).toBeUndefined();
    table.remove(last);
    expect(table.add(streamOf(1, 2 ** 31))).toBe(true);
  });

  it('limits the ids that share a prefix', () => {
    const table = new OriginTable();
    const taken = Array.from({ length: 100 }, (_, i) => table.add(streamOf(1, i)));
    expect(taken.filter(Boolean)).toHaveLength(8);
    expect(table.add(streamOf(2, 0))).toBe(true);
  });
});

describe('a stream', () => {
  it('keeps its own copy of the id, since the datagram goes away', () => {
    const id = idBytes(1, 2);
    const stream = new OriginStream(id, 1, 1, 0);
    id.fill(0);
    expect(stream.idBytes).toEqual(idBytes(1, 2));
  });

  it('has one link for each peer, made when it is needed', () => {
    const lab = new EngineLab();
    const [a, b] = [lab.meet(1), lab.meet(2)];
    const stream = streamOf(1, 1);
    const link = stream.link(a);
    stream.link(b).provedToHold(7);
    link.provedToHold(5);
    expect(stream.link(a)).toBe(link);
    expect([...stream.links].map(([peer, { held }]) => [peer, held])).toEqual([
      [a, 5],
      [b, 7],
    ]);
  });

  it('tracks its newest segment, while late ones only count as activity', () => {
    const stream = streamOf(1, 1);
    stream.arrived(5, 100);
    stream.arrived(3, 200);
    expect(stream).toMatchObject({ newest: 5, newestAt: 100, activeAt: 200 });
  });

  it('resets on a restart and returns the number of lost segments', () => {
    const lab = new EngineLab();
    const stream = streamOf(1, 1);
    for (const sequence of [1, 2, 5, 9]) stream.window.add(sequence, 0);
    stream.arrived(9, 0);
    stream.link(lab.meet(1)).sendMode = ForwardingMode.silent;
    stream.routing.hasModes = true;
    expect(stream.restart(2, 3, 50)).toBe(5);
    expect(stream).toMatchObject({ boot: 2, newest: 2, newestAt: 50, routing: { hasModes: false } });
    expect(stream.links.size).toBe(0);
    expect(stream.window).toMatchObject({ highest: 2, settled: 2, lost: 0 });
  });

  it('resets its routing state on a restart', () => {
    const stream = streamOf(1, 1);
    Object.assign(stream.routing, {
      heat: 9,
      intervalMs: 50,
      timedAtChoice: 500,
      choices: 60,
      starved: 2,
      repairedRatio: 0.5,
    });
    stream.routing.arrivalTimes = new ArrivalTimes();
    stream.restart(2, 1, 0);
    const fresh = { heat: 0, intervalMs: Infinity, timedAtChoice: 0, choices: 0, starved: 0, repairedRatio: 0 };
    expect(stream.routing).toMatchObject({ ...fresh, arrivalTimes: undefined });
  });
});
