import { Adapter, type BroadcastFlags, type BroadcastOptions, type Room } from 'socket.io-adapter';
import type { Answer, OperationName } from './messages.js';
import type { ServerLink } from './server-link.js';
import { batchWrites, type Connection } from './write-batching.js';

/** Which sockets an operation applies to, as it travels. */
type Selection = [rooms: Room[], except: Room[], flags: BroadcastFlags | undefined];

/** A socket.io packet. Its data is the event's name, followed by the arguments. */
export interface Packet {
  /** The event name, followed by its arguments. */
  readonly data?: unknown[];
}

interface LocalSocket {
  readonly id: string;
  readonly handshake: { readonly sessionStore?: unknown };
  readonly rooms: Set<Room>;
  readonly data: unknown;
}

/**
 * The adapter of one namespace, such as `io.of('/').adapter`. Besides socket.io's room events, it emits:
 *
 * - `missed`, with a `MissedInfo`, when this instance's clients may have missed broadcasts of other instances.
 * - `error`, when an operation did not reach the other instances. Without a listener, the error is logged.
 *
 * @publicApi
 */
export class GwyhAdapter extends Adapter {
  /** @internal */
  constructor(
    namespace: object,
    private readonly link: ServerLink,
    private readonly requestsTimeout: number,
  ) {
    super(namespace);
    link.add(this);
  }

  override close(): void {
    this.link.remove(this);
  }

  /** Every socket joins the room of its id when it connects. */
  override addAll(id: string, rooms: Set<Room>): void {
    const connection: Connection | undefined = this.nsp.sockets.get(id)?.conn;
    if (connection !== undefined) batchWrites(connection);
    super.addAll(id, rooms);
  }

  /** Counts the servers with this adapter's key. Never rejects, because socket.io would not handle that. */
  override serverCount(): Promise<number> {
    return this.link.findServers().then(
      others => others.length + 1,
      () => 1,
    );
  }

  override broadcast(packet: Packet, options: BroadcastOptions): void {
    if (!options.flags?.local) this.tell('emit', [selectionOf(options), packet], packet.data?.[0]);
    super.broadcast(packet, options);
  }

  /** socket.io waits for one call of `onCount` per server, and then for as many acknowledgements as those add up to. */
  override broadcastWithAck(
    packet: Packet,
    options: BroadcastOptions,
    onCount: (clients: number) => void,
    onAck: (response: unknown) => void,
  ): void {
    const servers = this.serverCount();
    const countOthers = async (clients: number): Promise<void> => {
      for (let i = await servers; i > 1; i--) onCount(i === 2 ? clients : 0);
    };
    if (options.flags?.local) void countOthers(0);
    else {
      this.link.ask('emitWithAck', this.nsp.name, [selectionOf(options), packet], this.timeoutOf(options), {
        item: onAck,
        end: (error, clients) => {
          if (error === undefined) void countOthers(clients);
          // socket.io reports its own timeout, also after any other error.
          else if (error.name !== 'GwyhTimeoutError') this.report(error, 'emitWithAck', packet.data?.[0]);
        },
      });
    }
    super.broadcastWithAck(packet, options, onCount, onAck);
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    if (!options.flags?.local) this.tell('socketsJoin', [selectionOf(options), rooms]);
    super.addSockets(options, rooms);
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): void {
    if (!options.flags?.local) this.tell('socketsLeave', [selectionOf(options), rooms]);
    super.delSockets(options, rooms);
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): void {
    if (!options.flags?.local) this.tell('disconnectSockets', [selectionOf(options), close]);
    super.disconnectSockets(options, close);
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const local = super.fetchSockets(options);
    if (options.flags?.local) return local;
    const remote = await this.collect('fetchSockets', [selectionOf(options)], this.timeoutOf(options));
    return [...(await local), ...remote];
  }

  /** The rooms of this namespace on all instances. Rejects like `fetchSockets()`. */
  async allRooms(): Promise<Set<Room>> {
    const remote = await this.collect('allRooms', [], this.requestsTimeout);
    return new Set([...this.rooms.keys(), ...(remote as Room[])]);
  }

  override serverSideEmit(args: unknown[]): void {
    const callback = args.at(-1);
    if (typeof callback !== 'function') return this.tell('serverSideEmit', args, args[0]);
    const responses: unknown[] = [];
    this.link.ask('serverSideEmitWithAck', this.nsp.name, args.slice(0, -1), this.requestsTimeout, {
      item: response => responses.push(response),
      // Not on the node's stack, where an exception of the callback would interrupt other calls.
      end: error => queueMicrotask(() => callback(error ?? null, responses)),
    });
  }

  /** @internal */
  run(name: OperationName, args: unknown[], answer: Answer | undefined): void {
    const [selection, value] = args as [Selection, never];
    switch (name) {
      case 'emit':
        return super.broadcast(value, optionsOf(selection));
      case 'emitWithAck':
        return super.broadcastWithAck(value, optionsOf(selection), answer!.count, answer!.item);
      case 'socketsJoin':
        return super.addSockets(optionsOf(selection), value);
      case 'socketsLeave':
        return super.delSockets(optionsOf(selection), value);
      case 'disconnectSockets':
        return super.disconnectSockets(optionsOf(selection), value);
      case 'fetchSockets':
        return void super.fetchSockets(optionsOf(selection)).then(all => answerWith(answer!, all.map(detailsOf)));
      case 'allRooms':
        return answerWith(answer!, [...this.rooms.keys()]);
      case 'serverSideEmit':
      case 'serverSideEmitWithAck':
        answer?.count(1);
        // oxlint-disable-next-line no-underscore-dangle -- the name is socket.io's
        return this.nsp._onServerSideEmit(answer === undefined ? args : [...args, answer.item]);
      default:
        // An operation of a later release.
        return answer?.count(0);
    }
  }

  private tell(name: OperationName, args: unknown[], event?: unknown): void {
    this.link.tell(name, this.nsp.name, args, error => this.report(error, name, event));
  }

  private collect(name: OperationName, args: unknown[], timeoutMs: number): Promise<unknown[]> {
    const items: unknown[] = [];
    return new Promise((resolve, reject) => {
      this.link.ask(name, this.nsp.name, args, timeoutMs, {
        item: item => items.push(item),
        end: error => (error === undefined ? resolve(items) : reject(error)),
      });
    });
  }

  private timeoutOf({ flags }: BroadcastOptions): number {
    return flags?.timeout || this.requestsTimeout;
  }

  /** Does not throw: an application that relays its clients' messages would let any client end the process. */
  private report(error: Error, name: OperationName, event: unknown): void {
    if (this.listenerCount('error') > 0) return void this.emit('error', error);
    const call = `${name}(${event === undefined ? '' : quote(event)})`;
    this.link.errors.add(
      `${call} in namespace ${quote(this.nsp.name)} failed for the other instances. ${error.message}`,
    );
  }
}

function selectionOf({ rooms, except, flags }: BroadcastOptions): Selection {
  return [[...rooms], [...(except ?? [])], flags];
}

function optionsOf([rooms, except, flags]: Selection): BroadcastOptions {
  return { rooms: new Set(rooms), except: new Set(except), flags };
}

/** A session store is large and circular. */
function detailsOf({ id, handshake, rooms, data }: LocalSocket): object {
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data };
}

function answerWith(answer: Answer, items: readonly unknown[]): void {
  answer.count(items.length);
  for (const item of items) answer.item(item);
}

function quote(name: unknown): string {
  return JSON.stringify(String(name).slice(0, 100));
}
