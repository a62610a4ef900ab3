// Prints the memory of decoded rows, as a ratio to that of JSON.parse(). Needs --expose-gc.
import { json as readJson } from 'node:stream/consumers';
import { decodeEvent, writeEvent } from '../../../dist/unbundled/lib/nest/codec/event-codec.js';

function heapUsed() {
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

/** What dropping the result frees, which leaves out compiled code and caches. */
function retainedBy(decode) {
  const held = [decode(), decode()];
  heapUsed();
  const before = heapUsed();
  held.fill(undefined);
  return before - heapUsed();
}

function measure(json) {
  const payload = writeEvent('p', JSON.parse(json)).slice();
  const isEqual = JSON.stringify(decodeEvent(payload).data) === json;
  return { isEqual, ratio: retainedBy(() => decodeEvent(payload)) / retainedBy(() => JSON.parse(json)) };
}

const texts = await readJson(process.stdin);
console.log(JSON.stringify(texts.map(measure)));
