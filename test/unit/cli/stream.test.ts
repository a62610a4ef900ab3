import { EventEmitter } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { stdout } from '../../../lib/cli/output.js';
import { printStream } from '../../../lib/cli/stream.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { capturePrinted } from './printed.js';

async function startWatching(flags = {}) {
  const cluster = new NodeCluster();
  const [node, other] = await cluster.add(2);
  const reader = Object.assign(new EventEmitter(), { unwrittenBytes: 0 });
  const spies = [
    vi.spyOn(stdout, 'on').mockImplementation((event, listener) => reader.on(event, listener)),
    vi.spyOn(stdout, 'writableLength', 'get').mockImplementation(() => reader.unwrittenBytes),
  ];
  onTestFinished(() => spies.forEach(spy => spy.mockRestore()));
  let show;
  const { out, errors } = capturePrinted();
  void printStream(node, flags, 'events', given => (show = given));
  await cluster.until(() => errors.pop()?.startsWith('Watching'));
  return { cluster, node, other, out, errors, reader, show: (...lines) => lines.forEach(line => show(() => line)) };
}

it('skips lines while more than 8 MiB are unwritten, and then tells once how many', async () => {
  const { out, errors, reader, show } = await startWatching({ count: 2 });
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

it('tells of missed events and of a lost connection, but not of its own end', async () => {
  const { cluster, errors, node, other } = await startWatching();
  node.onBroadcast(() => {});
  await cluster.pass(1_000);
  cluster.isolate(node);
  void other.broadcast(Uint8Array.of(1));
  await cluster.pass(90_000, 5_000);
  cluster.network.heal();
  await cluster.until(() => errors.length > 1);
  await cluster.outcome(node.close());
  expect(errors).toEqual([
    'Lost the connection to the cluster. Reconnecting.',
    expect.stringMatching(/^Missed events \(\w+\), so this output is incomplete\.$/),
  ]);
});
