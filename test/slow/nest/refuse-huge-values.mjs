// Passes huge values wherever the API takes one, and prints the errors.
import { lastValueFrom } from 'rxjs';
import { GwyhCache } from '../../../dist/lib/cache/index.js';
import { encodeEvent, GwyhClientProxy, GwyhNode, GwyhRecord } from '../../../dist/lib/index.js';
import { VirtualNetwork } from '../../../dist/lib/testing/index.js';

const SIZE = 100_000_000;
const buffer = Buffer.alloc(SIZE, ',');
// Node.js keeps this string outside the heap, where a copy would not fit.
const text = buffer.toString('latin1');
const bigint = 1n << 200_000_000n;
const sparse = Array(SIZE);

const warnings = [];
const logger = { log() {}, warn() {}, error: line => warnings.push(line) };
const node = new GwyhNode({ network: new VirtualNetwork(), logger, maxMessageBytes: '1MiB' });
await node.start();

const refusals = [];
async function refuse(expected, call) {
  let actual = 'accepted';
  try {
    await call();
  } catch (error) {
    actual = String(error);
  }
  refusals.push({ call: String(call), expected, actual });
}
const tooLarge = call => refuse('GwyhMessageTooLargeError', call);
const invalid = call => refuse('GwyhOptionsError', call);
const badArgument = call => refuse('GwyhArgumentError', call);

const clientOf = payloads => new GwyhClientProxy(node, { logger, payloads, requests: true });
for (const payloads of ['lenient', 'strict', 'json']) {
  const client = clientOf(payloads);
  const values = [buffer, new Uint8Array(buffer.buffer), text, [[text]]];
  if (payloads !== 'strict') values.push(new Float32Array(buffer.buffer));
  if (payloads === 'json') values.push(sparse);
  for (const value of values) {
    await tooLarge(() => lastValueFrom(client.emit('upload', { value })));
    await tooLarge(() => lastValueFrom(client.send('upload', { value })));
  }
  await tooLarge(() => lastValueFrom(client.emit(text, {})));
  await tooLarge(() => lastValueFrom(client.emit('upload', new GwyhRecord({}, { name: text }))));
}

const client = clientOf('lenient');
const emit = (...args) => lastValueFrom(client.emit(...args));
await tooLarge(() => encodeEvent(text, {}, undefined, { maxBytes: 1_024 }));
await tooLarge(() => emit('upload', bigint));
await tooLarge(() => node.broadcast(buffer));
await refuse('GwyhEncodeError', () => emit('upload', new GwyhRecord({}, buffer, undefined, 'key')));
await badArgument(() => emit(buffer, 'upload'));
await invalid(() => emit('upload', new GwyhRecord({}, undefined, undefined, text)));
await invalid(() => emit('upload', new GwyhRecord({}, undefined, undefined, bigint)));
await invalid(() => emit('upload', new GwyhRecord({}, undefined, text)));
await invalid(() => emit('upload', new GwyhRecord({}, undefined, [text])));
await invalid(() => lastValueFrom(client.send('upload', {}, buffer)));
await invalid(() => lastValueFrom(client.forService('files').send('upload', {}, buffer)));
await invalid(() => lastValueFrom(client.send('upload', {}, { tags: text })));
await invalid(() => lastValueFrom(client.send('upload', {}, { tags: { name: text } })));
await invalid(() => lastValueFrom(client.send('upload', {}, { member: text })));
await invalid(() => lastValueFrom(client.send('upload', {}, { service: text })));
await invalid(() => lastValueFrom(client.send('upload', {}, { timeoutMs: text })));
await badArgument(() => node.request(text, Buffer.of()));
await badArgument(() => node.channel(text));
await invalid(() => new GwyhCache(node).wrap('key', () => 1, buffer));
for (const name of ['zone', 'cluster', 'service', 'tags', 'strategy', 'subscriptions', 'ordered', 'bind', 'peers']) {
  await invalid(() => new GwyhNode({ logger, [name]: text }));
}

client.emit(text, {});
await new Promise(setImmediate);
console.log(JSON.stringify({ refusals, warnings }));
await node.close();
