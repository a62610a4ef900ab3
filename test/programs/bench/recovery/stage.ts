/** socket.io servers on a virtual network, with clients that cost next to nothing. */
import { EventEmitter } from 'node:events';
import { Server } from 'socket.io';
import { createAdapter } from '../../../../lib/adapters/socket.io/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';

export interface Instance {
  readonly io: Server;
  readonly node: GwyhNode;
}

/** A client without a socket. It parses only the packets that it needs for its return. */
export class Client extends EventEmitter {
  readonly protocol = 4;
  readonly readyState = 'open';
  readonly transport = { writable: true };
  readonly request = { headers: {}, connection: {} };
  isConnected = false;
  isRecovered = false;
  sid = '';
  private pid: string | undefined;
  private lastEvent: string | undefined;

  connect({ io }: Instance): void {
    const offset: unknown = this.lastEvent && JSON.parse(this.lastEvent.slice(this.lastEvent.lastIndexOf(',') + 1, -1));
    this.removeAllListeners();
    (io as unknown as { onconnection(connection: Client): void }).onconnection(this);
    this.emit('data', `0${JSON.stringify({ pid: this.pid, offset })}`);
  }

  write(text: string): void {
    if (text[0] === '2' && text[1] === '[') this.lastEvent = text;
    if (text[0] !== '0') return;
    const { sid, pid } = JSON.parse(text.slice(1)) as { sid: string; pid: string };
    this.isConnected = true;
    this.isRecovered = pid === this.pid;
    this.sid = sid;
    this.pid = pid;
  }

  close(): void {
    this.isConnected = false;
    this.emit('close', 'transport close');
  }
}

export class Stage {
  readonly network = new VirtualNetwork();
  private readonly nodes: GwyhNode[] = [];

  get bytesSent(): number {
    return this.nodes.reduce((sum, node) => sum + node.metrics().bytesSent, 0);
  }

  /** Its clients join `all`, `quiet` and `muted`, get one event, and can recover for an hour. */
  async addInstance(isBuiltIn = false): Promise<Instance> {
    const node = new GwyhNode({
      network: this.network,
      keys: [`hex:${'5c'.repeat(32)}`],
      bind: `${this.network.newAddress()}:6969`,
      peers: this.nodes.map(({ address }) => `${address.address}:6969`),
      logger: { log() {}, warn() {}, error: console.error },
    });
    const connectionStateRecovery = { maxDisconnectionDuration: 3_600_000 };
    const io = new Server({ connectionStateRecovery, ...(!isBuiltIn && { adapter: createAdapter(node) }) });
    Object.assign(io, { engine: { close() {} } });
    io.on('connection', socket => {
      if (!socket.recovered) void socket.join(['all', 'quiet', 'muted']);
      socket.emit('welcome');
    });
    await node.start();
    this.nodes.push(node);
    await this.network.run(6_000);
    return { io, node };
  }
}
