import { Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { Catalog, encodeProfiles, profileRecord } from '../../../../lib/runtime/routing/directory/profile.js';
import { HandlerCost, SLICE_MS } from '../../../../lib/runtime/scheduling/time-slice.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';
import { connect, override, wireNode } from '../../../support/nodes/wired-node.js';

const KIND_NAMES = Object.fromEntries(Object.entries(Kind).map(([name, kind]) => [kind, name]));

/** Members have numbers, in the order of the ring. The node itself is 0. */
export const idOf = (number: number) => `${number.toString(16).padStart(8, '0')}000000006777796800000000`;
export const numberOf = (id: string) => parseInt(id.slice(0, 8), 16);

/** Another member. The test speaks for it, and says what becomes of the messages to it. */
class Member {
  zone = 'near';
  address = '10.0.0.1';
  /** Its profile. Without `names`, it has not sent one. */
  names = ['\0job'];
  service = 'shop';
  tags = {};
  interest;
  handling;
  /** A message to it stays unsent if this is `waiting`, and is partly sent if this is `writing`. */
  stream = 'written';
  /** What is queued for it: in whichever lane the node asks about, and in the others. */
  queuedBytes = 0;
  otherLanesBytes = 0;
  hasStream = true;
  isCongested = false;
  isRelayed = false;
  private version = 0;
  private incarnation: number;

  constructor(
    private readonly lab: RoutingLab,
    readonly port: number,
    readonly id = idOf(port),
  ) {
    this.incarnation = lab.network.now();
  }

  get endpoint() {
    return { address: this.address, port: this.port };
  }

  announce(changes = {}) {
    const { id, names, interest, handling, tags, service } = Object.assign(this, changes);
    const profile = { tags, catalog: new Catalog(names, [], interest, handling) };
    const [body] = encodeProfiles([profileRecord(id, ++this.version, profile, { service, host: 'pod' })]);
    this.send('profiles', 0, body);
  }

  become(state: string) {
    const { engine, network } = this.lab;
    const { id, endpoint, zone } = this;
    engine.introduce(network.now(), [{ id, endpoint, zone, state, incarnation: ++this.incarnation }]);
    for (let event = engine.nextEvent(); event !== undefined; event = engine.nextEvent()) this.lab.report(event);
  }

  /** Opens a session, and returns the peer. */
  connect() {
    return connect(this.lab.engine, this, this.lab.network.now());
  }

  link() {
    const peer = this.connect();
    peer.roles.isSubscriber = true;
    this.lab.engine.coordinator.peers.refreshLink(peer);
  }

  setPath(state: string) {
    this.lab.report({ type: 'unicast_path', id: this.id, state });
  }

  discardStream() {
    this.lab.report({ type: 'unicast_failed', id: this.id, reason: 'unreachable' });
  }

  /** Announces that it answers seconds late. */
  beSwamped() {
    this.lab.engine.context.memberDelays.record(this.id, 5, this.lab.network.now());
  }

  send(kind: string, id = 0, body = NO_BYTES) {
    this.lab.report({ type: 'unicast', from: this.id, kind: Kind[kind], id, body, length: body.length });
  }
}

/** A real node without a wire, for tests of requests and routing. It has joined, unless `isReady` is false. */
export class RoutingLab {
  readonly network = new VirtualNetwork();
  readonly members: Member[] = [];
  readonly logs: string[] = [];
  /** Its messages and probes. `to` is a member's number, and `at` is as `elapsedMs`. */
  readonly sent = [];
  /** Whether its links have the same member list. */
  isListInSync = true;
  private readonly startedAt: number;
  private heldTurns;

  constructor({ isReady = true, socket = {}, ...options } = {}) {
    const warn = line => void this.logs.push(line);
    const logger = { log() {}, warn, error: warn };
    const wired = wireNode(
      { zone: 'near', service: 'shop', logger, network: this.createNetwork(), ...options },
      { socket },
    );
    Object.assign(this, wired);
    this.replaceWire();
    if (isReady) {
      this.engine.setSeeds(0, []);
      this.ready();
      this.network.advance(20_000);
    }
    this.startedAt = this.network.now();
  }

  /** The time since the constructor returned. */
  get elapsedMs() {
    return this.network.now() - this.startedAt;
  }

  /** Adds a member with these fields. It is up, and then takes the given `state` and `path`. */
  add({ state = undefined, path = undefined, isSwamped = false, ...fields } = {}) {
    const member = Object.assign(new Member(this, this.members.length + 1), fields);
    this.members.push(member);
    member.become('up');
    if (member.names !== undefined) member.announce();
    if (state !== undefined) member.become(state);
    if (path !== undefined) member.setPath(path);
    if (isSwamped) member.beSwamped();
    return member;
  }

  ready() {
    this.report({ type: 'ready', at: this.network.now() });
  }

  /** Passes the node an event of its engine. */
  report(event) {
    this.engine.beginDirectEvent(this.network.now());
    this.pump.onEvent(event);
  }

  /** Lets time pass. Returns the messages of these kinds since the last call, and forgets all others. */
  take(kinds: string[], ms = 0) {
    this.network.advance(ms);
    return this.sent.splice(0).filter(({ kind }) => kinds.includes(kind));
  }

  /** Runs a slow handler. Further ones must wait until `freeLoop()`, because the event loop's turn does not end. */
  blockLoop() {
    const { slice } = this.parts.handlerScheduler;
    slice.beforeHandler(new HandlerCost());
    this.network.advance(SLICE_MS);
    this.heldTurns = [];
    slice.afterHandler();
  }

  freeLoop() {
    for (const callback of this.heldTurns) this.network.endOfTurn(callback);
    this.heldTurns = undefined;
    this.network.advance(0);
  }

  private createNetwork() {
    const { network } = this;
    const draws = [Buffer.from(idOf(0), 'hex')];
    return {
      now: () => network.now(),
      schedule: (at, callback) => network.schedule(at, callback),
      endOfTurn: callback => (this.heldTurns ? this.heldTurns.push(callback) : network.endOfTurn(callback)),
      random: bytes => (draws.length > 0 ? bytes.set(draws.pop()) : network.random(bytes)),
    };
  }

  private replaceWire() {
    const { members } = this;
    const memberOf = id => members[numberOf(id) - 1];
    const record = (to, message) => this.sent.push({ ...message, to: numberOf(to), at: this.elapsedMs });
    const isInSync = () => this.isListInSync;
    override(this.engine, {
      get areMembersInSync() {
        return isInSync();
      },
      get agreesWithReadyLink() {
        return isInSync();
      },
      nextTransmit() {},
      deadline: () => Infinity,
      abandon() {},
      probe: (_now, to) => record(to, { kind: 'probe' }),
      send(_now, to, message) {
        record(to, { ...message, kind: KIND_NAMES[message.kind] });
        return { state: memberOf(to)?.stream };
      },
    });
    override(this.engine.unicast, {
      get queuedBytes() {
        return members.reduce((sum, { id }) => sum + this.queuedFor(id), 0);
      },
      queuedFor: id => memberOf(id).queuedBytes + memberOf(id).otherLanesBytes,
      queuedInLane: id => memberOf(id)?.queuedBytes ?? 0,
      busySince: id => (memberOf(id).queuedBytes > 0 ? 0 : Infinity),
      withdraw: (_id, { state }) => state === 'waiting',
      streams: () => members.filter(({ hasStream }) => hasStream).map(({ id }) => id),
      hasStream: id => memberOf(id).hasStream,
      isCongested: id => memberOf(id).isCongested,
      isBypassed: id => memberOf(id).isRelayed,
    });
  }
}
