import { BroadcastEvent, isLive, NOTICE_ZONE } from '../../../lib/engine/index.js';
import { Topic } from '../../../lib/runtime/delivery/log/topic.js';
import {
  decodeProgress,
  encodeEvents,
  encodeProgress,
  EventsDecoder,
} from '../../../lib/runtime/delivery/messages/direct-messages.js';
import { Notices } from '../../../lib/runtime/delivery/messages/notices.js';
import { decodePositions } from '../../../lib/runtime/delivery/messages/positions-messages.js';
import { channelIdOf } from '../../../lib/runtime/messaging/channels/channel.js';
import { groupHandlerName } from '../../../lib/runtime/messaging/group-messages.js';
import { Kind, NO_BYTES } from '../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../lib/runtime/messaging/scheduler.js';
import { Interest, LaneInterest } from '../../../lib/runtime/routing/directory/interest.js';
import { Catalog, encodeProfiles, profileRecord } from '../../../lib/runtime/routing/directory/profile.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { endpointOf } from '../../support/engine/engine-lab.js';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { ScriptedClock } from '../../support/nodes/scripted-clock.js';
import { connect, override, watch, wireNode } from '../../support/nodes/wired-node.js';

export const CHANNEL = channelIdOf('news');
export const TOOL = { tags: { 'gwyh-visitor': 'watch' } };
export const times = (length, create) => Array.from({ length }, (_, i) => create(i));

/** Whether the promise is still open after the callbacks that are due. */
export async function isPending(promise) {
  const settled = Promise.allSettled([promise]).then(() => false);
  return Promise.race([settled, new Promise(resolve => void setImmediate(resolve, true))]);
}

export class Clock extends ScriptedClock {
  readonly scheduler = new Scheduler(this);
}

/** Another member. The test reads what it was sent, and speaks for it. */
export class Member {
  zone = 'eu';
  path = 'responsive';
  service = 'shop';
  host = 'pod';
  tags = {};
  /** When it was last heard, if its path is not responsive. */
  heardAt = 0;
  isAcknowledged = false;
  isCongested = false;
  /** The messages that it has partly sent. */
  incomplete = [];
  /** What it was sent, except by the directory. */
  inbox = [];
  profilesReceived = 0;
  private version = 0;

  constructor(
    readonly lab,
    readonly id,
    readonly endpoint,
  ) {
    this.incarnation = lab.time;
    this.notices = new Notices(id, undefined, Infinity, (_, kind, number, body) =>
      this.record({ kind, id: number, body, isGossiped: true }),
    );
  }

  record(message) {
    const { kind, id, body } = message;
    if (kind === Kind.profiles) this.profilesReceived++;
    if ([Kind.have, Kind.want, Kind.profiles].includes(kind)) return;
    const decode = {
      [Kind.events]: () => new EventsDecoder().decode(id, body),
      [Kind.eventsRepair]: () => new EventsDecoder().decode(id, body.subarray(16)),
      [Kind.eventProgress]: () => decodeProgress(body),
      [Kind.eventPositions]: () => decodePositions(this.lab.self.id, body, this.lab.time),
    }[kind];
    this.inbox.push({ isGossiped: false, ...message, ...decode?.() });
  }

  /** Removes and returns the messages of a kind. */
  take(name = 'events') {
    const found = this.inbox.filter(({ kind }) => kind === Kind[name]);
    this.inbox = this.inbox.filter(({ kind }) => kind !== Kind[name]);
    return found;
  }

  /** The same for the sequences of direct events. */
  takeEvents() {
    return this.take().flatMap(({ last, count }) => times(count, i => last - count + 1 + i));
  }

  /** Sends its profile. @param names null if it does not listen, or "all". @param groups each as "group pattern". */
  announce({
    names = ['a'],
    wildcards = [],
    epoch = 0,
    lanes = [''],
    groups = [],
    handling,
    maxBytes = 2 ** 24,
    hasInterest = true,
  } = {}) {
    const entries =
      names === null
        ? []
        : lanes.map(lane => [lane, new LaneInterest(epoch, names === 'all' ? undefined : { names, wildcards })]);
    const keys = isPattern =>
      groups
        .filter(each => each.includes('*') === isPattern)
        .map(each => groupHandlerName(...each.split(' ')).fullName);
    const interest = hasInterest ? new Interest(maxBytes, new Map(entries)) : undefined;
    const profile = { tags: this.tags, catalog: new Catalog(keys(false), keys(true), interest, handling) };
    const record = profileRecord(this.id, ++this.version, profile, { service: this.service, host: this.host });
    for (const body of encodeProfiles([record])) this.send('profiles', 0, body);
  }

  become(state) {
    const { engine, time } = this.lab;
    if (isLive(state) && engine.peer(this.id) === undefined) this.link();
    const { id, endpoint, zone } = this;
    if (engine.member(id) !== undefined && state === 'up') this.incarnation++;
    engine.introduce(time, [{ id, endpoint, zone, state, incarnation: this.incarnation }]);
    for (let event = engine.nextEvent(); event !== undefined; event = engine.nextEvent()) this.lab.report(event);
  }

  setPath(path) {
    this.path = path;
    this.lab.report({ type: 'unicast_path', id: this.id, state: path });
  }

  setRoundTrip(ms) {
    override(this.lab.engine.peer(this.id).roundTrip, { minimumMs: ms });
    return this;
  }

  stopAnswering() {
    override(this.lab.engine.peer(this.id), { isUnresponsive: true });
  }

  discardStream() {
    this.lab.report({ type: 'unicast_failed', id: this.id, reason: 'unreachable' });
  }

  send(name, id = 0, body = NO_BYTES) {
    const message = { from: this.id, kind: Kind[name], id, body, length: body.length };
    if (!this.isByNotice) return this.lab.receive(message);
    const notify = payload =>
      this.lab.report({ type: 'channel', zone: NOTICE_ZONE, broadcast: { origin: this, payload } });
    return new Notices(this.id, { notify }).send(undefined, message.kind, id, body);
  }

  confirm(last, more) {
    this.send('eventProgress', 0, encodeProgress({ lane: '', last, ...more }));
  }

  /** Sends a direct event. The lab records it as "d" and its sequence. */
  sendEvent(last, more) {
    this.send('events', last, encodeEvent(last, more));
  }

  /** Recorded as "g" and its sequence. */
  gossip(sequence) {
    const bytes = new TextEncoder().encode(`g${sequence}`);
    this.lab.report(new BroadcastEvent(this, sequence, 1, this.id, bytes, 0, bytes.length));
  }

  /** @param byPattern the last sequence of each pattern. Further fields are as on the wire. */
  sendPositions(byPattern, { at = this.lab.time, zones, ...more } = {}) {
    const positions = Object.entries(byPattern)
      .map(([pattern, sequence]) => [new Topic('', pattern, zones).wireForm, sequence, this.lab.time - at])
      .sort((a, b) => b[1] - a[1]);
    this.send('eventPositions', 0, Buffer.from(JSON.stringify({ origin: this.id, lane: '', positions, ...more })));
  }

  reportGossip(arrived, more) {
    const progress = { listener: this.id, arrived, settled: arrived, isFull: false, isSampled: true };
    this.lab.report({ type: 'progress', progress: { ...progress, ...more } });
  }

  /** Opens a session. A responsive member is heard all the time. */
  link() {
    const { engine, time } = this.lab;
    const peer = connect(engine, this, time);
    peer.isObserver = this.isObserver ?? false;
    peer.roles.isSubscriber = true;
    engine.coordinator.peers.refreshLink(peer);
    if (!peer.isObserver) engine.coordinator.dissemination.joined(time);
    Object.defineProperty(peer, 'lastReceivedAt', {
      get: () => (this.path === 'responsive' ? this.lab.time : this.heardAt),
    });
  }
}

export function encodeEvent(last, { count = 1, bytes = 0, pattern = 'a', lane = '', ...more } = {}) {
  const payloads = times(count, i => {
    const payload = Buffer.from('    ' + `d${last - count + 1 + i}`.padEnd(bytes));
    payload.writeUInt32BE(payload.length - 4);
    return payload;
  });
  const header = { flags: 0, epoch: 0, previous: last - count, last, after: 0, ageMs: 0, count };
  return encodeEvents({ ...header, topic: new Topic(lane, pattern), payloads: Buffer.concat(payloads), ...more });
}

const idOf = (digits, end = digits) => `${digits}${digits}67777968${end}`;

/** A real node whose engine has no wire, so that a test decides what arrives, and when. */
export class Lab extends ScriptedClock {
  readonly members = new Map();
  /** What the test may set. */
  areLinksFull = false;
  roomForEvents = Infinity;
  canRelay = false;
  settledGossip = 0;
  /** What the node has done. `delivered` has "!" where `missed` is raised at once. */
  readonly delivered = [];
  readonly sequences = [];
  readonly gossiped = [];
  readonly missed = [];
  readonly losses = [];
  readonly leftBehind = [];
  readonly unhandled = [];
  readonly waits = [];
  readonly drops = [];
  drains = 0;

  /** @param settings see `wireNode()`. */
  constructor({
    id = idOf('eeeeeeee'),
    cacheBytes = 2 ** 24,
    network = {},
    maxSendQueueBytes,
    logger,
    isReady = true,
    ...settings
  } = {}) {
    super();
    const repairCache = { maxBytes: cacheBytes, maxAgeMs: 30_000 };
    const wired = wireNode(
      {
        zone: 'eu',
        service: 'shop',
        maxSendQueueBytes,
        ...(logger && { logger }),
        network: { ...this.createNetwork(id), ...network },
      },
      { settings: { repairCache, maxMessageBytes: 2 ** 24, deliverToSelf: false, ...settings } },
    );
    const { parts, engine, messaging } = wired;
    const { queue, shutdown, handlers } = parts;
    Object.assign(this, wired, { queue, shutdown, interest: handlers.interest, ownGroups: handlers.groups });
    Object.assign(this, { counters: engine.counters, pressure: engine.pressure, self: messaging.messenger.self });
    this.delivery = messaging.events;
    this.sender = this.delivery.sender;
    this.replaceWire();
    this.watchOutcomes();
    this.listen(['a']);
    if (!isReady) return;
    engine.setSeeds(this.time, []);
    this.ready();
    this.pass(10_000);
  }

  /** A node with members is then joining for 250 ms, also if it was ready before. */
  ready() {
    this.report({ type: 'ready', at: this.time });
  }

  /** Whether the node has no timer for messages, except those of the directory. */
  get isIdle() {
    const { scheduler, directory } = this.messaging;
    return scheduler.timers.size === [directory.batchTimer, directory.retryTimer].filter(({ isSet }) => isSet).length;
  }

  /** Makes the application's handlers report this load. */
  set load(load) {
    const loadOf = (_origin, lane = '') =>
      lane === '' ? { waiting: 0, utilization: 0, room: Infinity, ...load } : undefined;
    override(this.parts.backlogs, { loadOf });
  }

  releaseEvents() {
    this.shutdown.enter('releasingEvents', this.time);
    this.delivery.releaseEvents();
  }

  beginLeave() {
    this.sender.flush();
    this.shutdown.enter('leaving', this.time);
    this.sender.pollAll(this.time);
  }

  /** Passes the node an event of its engine. */
  report(event) {
    this.engine.beginDirectEvent(this.time);
    this.pump.onEvent(event);
  }

  receive(message) {
    this.report({ type: 'unicast', ...message });
  }

  listen(names, lane = '') {
    return this.interest.set(lane, this, { names, wildcards: [] });
  }

  /** @param profile null if it has not arrived. */
  add(profile = {}, fields = {}) {
    const number = this.members.size + 1;
    const id = idOf(String(number).padStart(8, '0'), fields.isObserver ? 'ffffffff' : undefined);
    const member = Object.assign(new Member(this, id, endpointOf(number)), fields);
    this.members.set(id, member);
    if (profile !== null) member.announce(profile);
    member.become('up');
    return member;
  }

  /** Emits in the present turn. A pattern of null makes a raw broadcast. */
  queueEvent(pattern = 'a', bytes = 10, zones) {
    return this.delivery.emitter.emit(Buffer.alloc(bytes, 'x'), zones, pattern ?? undefined, pattern ?? undefined);
  }

  /** Emits in a turn of its own. */
  emit(...event) {
    const promise = this.queueEvent(...event);
    this.sender.flush();
    return promise;
  }

  /** The same by gossip, whoever listens. */
  gossip(...event) {
    const stop = alwaysGossip(this.node);
    const promise = this.emit(...event);
    stop();
    return promise;
  }

  /** Has a message of the channel wait to be sent ahead of the next events. */
  sendAhead() {
    this.node.channel('news', { sendAhead: true });
    this.parts.preambles.numberMessage(CHANNEL, Uint8Array.of(1));
  }

  openLinks() {
    this.areLinksFull = false;
    this.queue.retry();
  }

  private createNetwork(id) {
    const { fill } = new SeededRandom(1);
    const draws = [Buffer.from(id, 'hex')];
    return {
      now: () => this.time,
      schedule: (at, callback) => this.schedule(at, callback),
      endOfTurn: queueMicrotask,
      random: bytes => (draws.length > 0 ? bytes.set(draws.pop()) : fill(bytes)),
    };
  }

  /** Messages go to the members' inboxes, and the test says what has been acknowledged. */
  private replaceWire() {
    const { engine } = this;
    const memberOf = id => this.members.get(id);
    override(engine, {
      lastSequence: 0,
      nextTransmit() {},
      deadline: () => Infinity,
      broadcast: (_now, payload, zones) => this.broadcast(payload, zones),
      hasSettled: (_origin, sequence) => sequence <= this.settledGossip,
      send(_now, to, { prefix = NO_BYTES, body, ...message }) {
        memberOf(to)?.record({ ...message, prefix, body: Buffer.concat([prefix, body]) });
      },
    });
    override(engine.poller, { evicted: 0, lead: { maxUnsettled: 100, maxInFlight: 100 } });
    override(engine.unicast, {
      canRelay: () => this.canRelay,
      isCongested: id => memberOf(id).isCongested,
      queuedFor: id => (memberOf(id).isAcknowledged ? 0 : 1),
      busySince: id => (memberOf(id)?.isAcknowledged === false ? 0 : Infinity),
      incompleteFrom: id => memberOf(id).incomplete,
    });
    watch(engine, 'abandon', (_now, id) => (memberOf(id).incomplete = []));
  }

  private broadcast(payload, zones) {
    const isNotice = zones?.[0] === NOTICE_ZONE;
    if (this.areLinksFull || (!isNotice && this.roomForEvents-- <= 0)) return 'queue_full';
    this.engine.lastSequence++;
    if (!isNotice) this.gossiped.push(this.engine.lastSequence);
    else for (const { notices } of this.members.values()) notices.receive({ origin: this.self, payload });
    return 'accepted';
  }

  private watchOutcomes() {
    const { node, parts, running, pump } = this;
    node.on('messageLost', loss => this.losses.push(loss));
    watch(parts.listenerBacklogs, 'deliver', (_lane, { payload, sequence }) => {
      this.delivered.push(Buffer.from(payload).toString().trim());
      this.sequences.push(sequence);
    });
    watch(parts.missed, 'add', (event, channel) => this.missed.push({ ...event, channel }));
    watch(parts.missed, 'raise', () => this.delivered.push('!'));
    watch(parts.unhandled, 'add', pattern => this.unhandled.push(pattern));
    watch(parts.backpressure, 'add', (_since, _now, describe) => this.waits.push(describe()));
    watch(running.leftBehind, 'listenerLeftBehind', (_id, reason) => this.leftBehind.push(reason));
    watch(running.leftBehind, 'leftBehind', () => this.leftBehind.push('self'));
    watch(this.counters, 'drop', reason => this.drops.push(reason));
    for (const method of ['drainAfterCommand', 'drainAfterEmit']) watch(pump, method, () => this.drains++);
  }
}
