import assert from 'node:assert/strict';
import { once } from 'node:events';
import { io as connect } from 'socket.io-client';
import { eventually } from '../cluster.mjs';

const isChat = id => id.includes('/chat/');

/** A socket.io client that recovers its session on one gateway after another, while all of them broadcast. */
export class RoamingClient {
  #cluster;
  #socket;
  #gateway;
  #received = [];
  /** The broadcasts from before the client's first connection. */
  #earlier;
  /** Each recovery, as `fetch from <version> to <version>`, or as `handover ...` if the gateway had stopped. */
  moves = [];

  constructor(cluster) {
    this.#cluster = cluster;
  }

  async connect(gateway) {
    this.#gateway = gateway;
    this.#socket = connect(gateway.url, { transports: ['websocket'], reconnection: false, forceNew: true });
    this.#socket.on('chat', ({ id }) => this.#received.push(id));
    // A session can be recovered once the client has had an event.
    await eventually(() => assert.ok(this.#received.length > 0, `${gateway.name} sent nothing to its client`));
    this.#earlier = new Set(await this.#readSent());
  }

  async moveTo(next) {
    const previous = this.#gateway;
    if (next === previous) return;
    this.#socket.io.engine.close();
    await eventually(() => assert.ok(this.#socket.disconnected));
    // Otherwise the new gateway might have nothing to replay.
    const { length } = await this.#readSent();
    await eventually(async () => assert.ok((await this.#readSent()).length > length, 'broadcasts have stalled'));

    this.#socket.io.uri = next.url;
    await once(this.#socket.connect(), 'connect', { signal: AbortSignal.timeout(30_000) });
    const move = `${previous.isStopping ? 'handover' : 'fetch'} from ${previous.version} to ${next.version}`;
    assert.ok(this.#socket.recovered, `the session was lost in a ${move}`);
    this.moves.push(move);
    this.#gateway = next;
  }

  /** Checks that the client has had each broadcast once, and resolves with a summary. */
  async check() {
    const expected = (await this.#readSent()).filter(id => !this.#earlier.has(id));
    await eventually(() => {
      const missing = expected.filter(id => !this.#received.includes(id));
      assert.ok(missing.length === 0, `the roaming client missed ${missing}`);
    });
    const repeated = this.#received.filter((id, i) => this.#received.indexOf(id) < i);
    assert.ok(repeated.length === 0, `the roaming client got ${repeated} twice`);
    return `${expected.length} broadcasts across ${this.moves.length} recoveries`;
  }

  close() {
    this.#socket?.close();
  }

  async #readSent() {
    // Replies follow earlier IPC messages, so this brings the `sent` lists up to date.
    await Promise.all(this.#cluster.running.map(node => node.call('status')));
    return this.#cluster.all.flatMap(({ sent }) => sent.filter(isChat));
  }
}
