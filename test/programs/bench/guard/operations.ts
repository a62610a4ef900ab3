import { DATA_OVERHEAD, MAX_FRAME_BYTES } from '../../../../lib/engine/base/limits.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { Timer, TimerHeap } from '../../../../lib/engine/base/timer-heap.js';
import { DedupeWindow } from '../../../../lib/engine/broadcast/stream/dedupe-window.js';
import { readMaskedHeader, unmasked } from '../../../../lib/engine/crypto/data-header.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { Packer } from '../../../../lib/engine/peers/packer.js';
import { MessagePackReader } from '../../../../lib/engine/wire/message-pack-reader.js';
import { MessagePackWriter } from '../../../../lib/engine/wire/message-pack-writer.js';
import { readSegment, Segment, writeSegment } from '../../../../lib/engine/wire/segment-frame.js';
import { decodeEvent, writeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { CREATED_AT, sessionPair } from '../../../support/engine/session-pair.js';
import { EngineLab, idOf } from '../../../support/engine/engine-lab.js';
import { EventPath } from './event-path.js';
import type { Operation } from './operation.js';

const COUNT = 1_000;
/**
 * Events on the event path at once: as many in one turn, and as many in turns of their own, as the emitter's links may have under
 * way without a report. More, and the rest waits for reports, so that what is measured is less than what is counted.
 */
const PATH_COUNT = 250;
const SINGLE_COUNT = 50;
/** Payload of a small event, about that of a cache invalidation. */
const EVENT_BYTES = 60;
const EVENT = { run: 1, version: 123_456, key: 'product:123456', sentAtUs: 0 };
const ORIGIN = nodeIdToBytes(idOf(0x77));

export async function createOperations(): Promise<Operation[]> {
  return [
    ...sealing('seal 1,176 bytes', 'open 1,176 bytes', MAX_FRAME_BYTES),
    ...sealing('seal 16 KiB', 'open 16 KiB', 16_384 - DATA_OVERHEAD),
    ...frames(),
    forward(),
    ...structures(),
    ...events(),
    ...(await eventPath()),
  ];
}

function sealing(sealName: string, openName: string, bytes: number): Operation[] {
  const { initiator, responder } = sessionPair();
  const buffers = Array.from({ length: 100 }, () => new Uint8Array(DATA_OVERHEAD + bytes));
  const sealAll = () => {
    for (const buffer of buffers) initiator.seal(buffer, bytes, CREATED_AT);
  };
  const openAll = () => {
    for (const buffer of buffers) {
      readMaskedHeader(buffer, responder.headerKey);
      responder.open(buffer, unmasked.counter, CREATED_AT);
    }
  };
  return [
    { name: sealName, count: buffers.length, run: sealAll },
    {
      name: openName,
      count: buffers.length,
      prepare: sealAll,
      run: openAll,
    },
  ];
}

function segmentAt(sequence: number): Segment {
  const segment = new Segment();
  Object.assign(segment, { hops: 1, origin: ORIGIN, boot: 1_700_000_000_000, sequence });
  segment.payload = new Uint8Array(EVENT_BYTES);
  return segment;
}

/** Frames of small events, one after the other, as the plaintext of one datagram. */
function plaintextOf(first: number, count: number): Uint8Array {
  const writer = new MessagePackWriter(200 * count);
  writer.reset();
  for (let i = 0; i < count; i++) writeSegment(writer, segmentAt(first + i));
  return writer.take();
}

function frames(): Operation[] {
  const writer = new MessagePackWriter(2_400, () => new ArrayBuffer(16_384));
  const written = segmentAt(123_456);
  const plaintext = plaintextOf(100_000, COUNT);
  const reader = new MessagePackReader();
  const read = new Segment();
  return [
    {
      name: 'encode a segment',
      count: COUNT,
      run() {
        for (let i = 0; i < COUNT; i++) {
          writer.reset();
          writeSegment(writer, written);
          writer.take();
        }
      },
    },
    {
      name: 'decode a segment',
      count: COUNT,
      run() {
        reader.reset(plaintext);
        while (!reader.isAtEnd) {
          const length = reader.array();
          reader.uint();
          readSegment(reader, length, read);
        }
      },
    },
  ];
}

function forward(): Operation {
  const lab = new EngineLab();
  const links = [1, 2, 3, 4].map(number => lab.meet(number, { isSubscriber: true }));
  const dissemination = lab.createDissemination(new MemberTable(), 5);
  const packer = new Packer(lab.context);
  const reader = new MessagePackReader();
  let plaintext = new Uint8Array(0);
  let sequence = 1;
  let now = 0;
  return {
    name: 'forward a segment',
    // From one link to three others, packed and sealed.
    count: COUNT,
    prepare() {
      plaintext = plaintextOf(sequence, COUNT) as Uint8Array<ArrayBuffer>;
      sequence += COUNT;
      now += 10;
    },
    run() {
      reader.reset(plaintext);
      while (!reader.isAtEnd) {
        const start = reader.position;
        const length = reader.array();
        reader.uint();
        dissemination.onSegment(links[0]!, plaintext, start, reader, length, now);
      }
      dissemination.datagramRead(links[0]!, now);
      for (const link of links) while (packer.pack(link, now) !== undefined);
    },
    cleanUp() {
      lab.context.events.clear();
    },
  };
}

function structures(): Operation[] {
  const window = new DedupeWindow(1, 0);
  const timers = new TimerHeap();
  const set = Array.from({ length: 50 }, () => new Timer(() => undefined));
  for (const [i, timer] of set.entries()) timers.set(timer, 1_000 + i);
  let sequence = 0;
  let now = 0;
  return [
    {
      name: 'dedupe',
      // The next segment of a stream, then its duplicate.
      count: COUNT,
      run() {
        for (let i = 0; i < COUNT; i++) {
          window.add(++sequence, sequence);
          window.add(sequence, sequence);
        }
      },
    },
    {
      name: 'timer',
      // Rescheduling one of 50 timers.
      count: COUNT,
      run() {
        for (let i = 0; i < COUNT; i++) timers.set(set[i % set.length]!, ++now + 1_000);
      },
    },
  ];
}

function events(): Operation[] {
  const payload = writeEvent('bench.load', EVENT).slice();
  return [
    {
      name: 'encode an event',
      // Pattern and four properties.
      count: COUNT,
      run() {
        for (let i = 0; i < COUNT; i++) writeEvent('bench.load', EVENT);
      },
    },
    {
      name: 'decode an event',
      // Pattern and four properties.
      count: COUNT,
      run() {
        for (let i = 0; i < COUNT; i++) decodeEvent(payload);
      },
    },
  ];
}

async function eventPath(): Promise<Operation[]> {
  const path = await EventPath.create();
  const settle = async () => {
    path.settle();
    await nextTurn();
  };
  const emitting = (count: number, run: () => void) => ({
    count,
    prepare() {
      path.prepare(count);
    },
    run,
    cleanUp() {
      path.checkSent();
      return settle();
    },
  });
  const receiving = (count: number, emit: () => void) => ({
    count,
    prepare() {
      path.prepare(count);
      emit();
      path.beforeReceive();
    },
    async run() {
      path.receive();
      await nextTurn();
    },
    cleanUp() {
      path.checkReceived();
      return settle();
    },
  });
  const emitAll = () => path.emit();
  const emitEach = () => path.emitEach();
  // An emit ends with the sealed datagrams of three links, and a receive when Nest's handler has settled.
  // "one" puts each event in a datagram of its own.
  return [
    { name: 'emit one', ...emitting(SINGLE_COUNT, emitEach) },
    { name: 'receive one', ...receiving(SINGLE_COUNT, emitEach) },
    { name: 'emit path', ...emitting(PATH_COUNT, emitAll) },
    { name: 'receive path', ...receiving(PATH_COUNT, emitAll) },
  ];
}

function nextTurn(): Promise<void> {
  return new Promise(resolve => setImmediate(resolve));
}
