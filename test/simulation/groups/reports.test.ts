import 'reflect-metadata';
import { describe, expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { recordingPaths } from '../../support/nodes/recording-paths.js';
import { on, outcomeOf, startApp } from '../delivery/applications.js';

const keyed = data => new GwyhRecordBuilder(data).setKey('key').build();

/** An emitter and one worker. The data of a job is `{ ms, losesReport }`. */
async function start() {
  const paths = recordingPaths(0.25);
  const cluster = Object.assign(new NodeCluster(1, { paths }), { stepMs: 1 });
  const { network } = cluster;
  const starts = [];
  const emitter = await startApp(cluster, 'shop');
  const loseNextDatagram = () => {
    paths.drops = ({ from }) => {
      if (from !== network.numberOf(worker.endpoint)) return false;
      paths.drops = () => false;
      return true;
    };
  };
  const handle = async ({ ms, losesReport }) => {
    starts.push(network.now());
    if (ms) await cluster.sleep(ms);
    if (losesReport) loseNextDatagram();
  };
  const worker = await startApp(cluster, 'jobs', [on('job', { queue: 'jobs' }, handle)]);
  await cluster.pass(4_000, 25);
  emitter.client.emit('job', {});
  await cluster.pass(2_000, 25);
  starts.length = 0;
  paths.sent.length = 0;
  return { cluster, network, paths, starts, emitter, worker, client: emitter.client };
}

describe("a member's report that a group event is done", () => {
  it.each([100, 400, 900])('is acknowledged with the next event, %i ms later', async gapMs => {
    const { cluster, paths, client } = await start();
    await cluster.pass(30 * gapMs, 25);
    const idle = paths.sent.splice(0).length;
    for (let i = 0; i < 30; i++) {
      client.emit('job', {});
      await cluster.network.run(gapMs);
    }
    expect((paths.sent.length - idle) / 30).toBeLessThan(2.5);
  });

  it('is retransmitted if it is lost, and the event runs once', async () => {
    const { cluster, starts, client, emitter, worker } = await start();
    const before = worker.node.metrics().unicastRetransmissions;
    client.emit('job', { ms: 50, losesReport: true });
    await cluster.pass(1_300);
    expect(worker.node.metrics().unicastRetransmissions).toBe(before + 1);
    worker.crash();
    await cluster.pass(30_000, 100);
    expect([starts.length, emitter.undelivered]).toEqual([1, []]);
  });

  it('is retransmitted sooner if the next event of its key waits', async () => {
    const { cluster, starts, client } = await start();
    client.emit('job', keyed({ ms: 50, losesReport: true }));
    client.emit('job', keyed({}));
    await cluster.pass(400);
    expect(starts).toHaveLength(2);
    expect(starts[1] - starts[0]).toBeGreaterThan(200);
  });

  it('is retransmitted sooner if a caller waits for the confirmation', async () => {
    const { cluster, client } = await start();
    const outcomes = [];
    const confirmed = client.forService('jobs', { confirm: true }).emit('job', { ms: 50, losesReport: true });
    void outcomeOf(confirmed).then(outcome => outcomes.push(outcome));
    await cluster.pass(200);
    expect(outcomes).toEqual([]);
    await cluster.pass(200);
    expect(outcomes).toEqual(['done']);
  });

  it.each([0, 100])('does not hold up a member that closes, with a handler of %i ms', async ms => {
    const { cluster, client, worker, emitter } = await start();
    const state = { isClosed: false };
    client.emit('job', { ms });
    await cluster.pass(20);
    void worker.app.close().then(() => (state.isClosed = true));
    await cluster.pass(600);
    expect([state.isClosed, emitter.undelivered]).toEqual([true, []]);
  });

  it("causes no retransmission when the member's own events follow it", async () => {
    const { cluster, client, emitter, worker } = await start();
    emitter.node.onBroadcast(() => undefined);
    await cluster.pass(2_000, 25);
    const before = worker.node.metrics().unicastRetransmissions;
    for (const gapMs of [10, 300, 700, 950]) {
      await worker.node.broadcast(Buffer.from('first'));
      client.emit('job', {});
      for (let ms = 0; ms < gapMs; ms += 10) await cluster.pass(10);
      await worker.node.broadcast(Buffer.from('second'));
      await cluster.pass(1_500, 25);
    }
    expect(worker.node.metrics().unicastRetransmissions).toBe(before);
  });
});
