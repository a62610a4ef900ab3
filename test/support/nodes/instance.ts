import { GwyhNode } from '../../../lib/runtime/index.js';
import { announceNoInterest } from './gossip-only.js';

const SOCKET_BUFFER_DATAGRAMS = 200;

/** A node in a simulated process that can stall or crash, with a record of all that its application sees. */
export class Instance {
  node: GwyhNode;
  endpoint: { address: string; port: number };
  /** When each event was handled, by its number. */
  handledAt = new Map<number, number>();
  duplicates = 0;
  /** The numbers of the events in the order in which they were handled, and how often `missed` was raised before each. */
  handled: { number: number; origin: string; missed: number }[] = [];
  missed = [];
  warnings: string[] = [];
  /** Ids of the nodes that it lists as members. */
  members = new Set<string>();
  joinedAt = Infinity;
  endedAt = Infinity;
  isClosing = false;
  isClosed = false;
  isStalled = false;
  private deferred = [];

  /** Since when it has handled each pattern. Undefined if it handles everything. */
  patterns: Map<string, number> | undefined;

  constructor(
    private network,
    readonly host: string,
    { Node = GwyhNode, patterns = undefined, isGossipOnly = false, ...options },
  ) {
    this.endpoint = { address: host, port: 6969 };
    const run = callback => (this.isStalled ? void this.deferred.push(callback) : callback());
    const warn = line => void this.warnings.push(line);
    this.node = new Node({
      bind: `${host}:6969`,
      keys: [`hex:${'5e0c91d7'.repeat(8)}`],
      logger: { log() {}, warn, error: warn },
      network: {
        random: network.random,
        now: () => network.now(),
        wallClock: () => network.wallClock(),
        resolve: name => network.resolve(name),
        endOfTurn: callback => network.endOfTurn(() => run(callback)),
        schedule(at, callback) {
          let isCancelled = false;
          const cancel = network.schedule(at, () => run(() => isCancelled || callback()));
          return () => {
            isCancelled = true;
            cancel();
          };
        },
        bind: (local, receive) =>
          network.bind(local, (from, datagram) => {
            if (this.deferred.length < SOCKET_BUFFER_DATAGRAMS) run(() => receive(from, datagram));
          }),
      },
      ...options,
    });
    if (isGossipOnly) announceNoInterest(this.node);
    const handle = (payload, { origin }) => {
      const view = new DataView(payload.buffer, payload.byteOffset);
      const number = view.getUint32(0);
      // Like a Nest server, it ignores what gossip brings for other handlers.
      if (view.getUint8(4) > 0 && !this.handles(`p${view.getUint8(4)}`, Infinity)) return;
      this.handled.push({ number, origin: origin.id, missed: this.missed.length });
      if (this.handledAt.has(number)) this.duplicates++;
      else this.handledAt.set(number, network.now());
    };
    if (patterns === undefined) this.node.onBroadcast(handle);
    else {
      this.node.onBroadcastEvent(event => handle(event.payload, event));
      this.listen(patterns);
    }
    this.node.on('missed', info => void this.missed.push({ ...info, at: network.now() }));
    this.node.on('ready', () => void (this.joinedAt = Math.min(this.joinedAt, network.now())));
    this.node.on('up', ({ id }) => void this.members.add(id));
    this.node.on('down', ({ id }) => void this.members.delete(id));
    this.node.on('left', ({ id }) => void this.members.delete(id));
  }

  get isRunning() {
    return this.endedAt === Infinity;
  }

  /** How many events its log reports as not delivered. */
  get undelivered() {
    return this.warnings.reduce(
      (sum, line) => sum + Number(/^(\d+) events? \w+ not delivered/.exec(line)?.[1] ?? 0),
      0,
    );
  }

  /** Replaces its patterns, which are `p1`, `p2` and so on. */
  listen(names: string[]) {
    this.patterns = new Map(names.map(name => [name, this.patterns?.get(name) ?? this.network.now()]));
    this.node.announceInterest(this, { names, wildcards: [] });
  }

  /** Whether it has handled the pattern from before that time until now. */
  handles(pattern: string | undefined, since: number) {
    return pattern === undefined || this.patterns === undefined || this.patterns.get(pattern) < since;
  }

  stall() {
    this.isStalled = true;
  }

  resume() {
    if (!this.isRunning) return;
    this.isStalled = false;
    for (const callback of this.deferred.splice(0)) callback();
  }

  crash() {
    this.endedAt = this.network.now();
    this.stall();
    this.network.unlisten(this.endpoint);
  }

  close() {
    this.endedAt = this.network.now();
    this.isClosing = true;
    void this.node.close().then(() => Object.assign(this, { isClosing: false, isClosed: true }));
  }
}
