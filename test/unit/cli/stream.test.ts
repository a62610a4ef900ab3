import { EventEmitter } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { stdout } from '../../../lib/cli/output.js';
import { printStream } from '../../../lib/cli/stream.js';
import { capturePrinted } from './printed.js';

/** Watches on a node that is still joining. */
function startWatching(flags = {}) {
  const node = Object.assign(new EventEmitter(), { isClosed: false, ready: () => new Promise(() => {}) });
  const reader = Object.assign(new EventEmitter(), { unwrittenBytes: 0 });
  const spies = [
    vi.spyOn(stdout, 'on').mockImplementation((event, listener) => reader.on(event, listener)),
    vi.spyOn(stdout, 'writableLength', 'get').mockImplementation(() => reader.unwrittenBytes),
  ];
  onTestFinished(() => spies.forEach(spy => spy.mockRestore()));
  let show;
  void printStream(node, flags, 'events', given => (show = given));
  return { ...capturePrinted(), node, reader, show: (...lines) => lines.forEach(line => show(() => line)) };
}

it('skips lines while more than 8 MiB are unwritten, and then tells once how many', () => {
  const { out, errors, reader, show } = startWatching({ count: 2 });
  reader.unwrittenBytes = 8 * 2 ** 20;
  show('a');
  reader.unwrittenBytes++;
  show('b', 'c');
  reader.unwrittenBytes = 0;
  reader.emit('drain');
  reader.emit('drain');
  show('d', 'e');
  expect(out).toEqual(['a', 'd']);
  expect(errors).toEqual(['Skipped 2 events because the output was read too slowly.']);
});

it('tells of missed events and of a lost connection, but not of its own end', () => {
  const { errors, node } = startWatching();
  node.emit('missed', { reason: 'lost' });
  node.emit('unready');
  node.isClosed = true;
  node.emit('unready');
  expect(errors).toEqual([
    'Missed events (lost), so this output is incomplete.',
    'Lost the connection to the cluster. Reconnecting.',
  ]);
});
