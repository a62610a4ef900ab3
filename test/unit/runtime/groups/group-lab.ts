import {
  decodeGroupMessage,
  decodeWithHeader,
  encodeGroupMessage,
  groupHandlerName,
  encodeNumber,
} from '../../../../lib/runtime/messaging/group-messages.js';
import { Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { WaitingLine } from '../../../../lib/runtime/messaging/waiting-line.js';
import { encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { ORDERING_KEY_HEADER } from '../../../../lib/runtime/messaging/ordering-key.js';
import { override, watch } from '../../../support/nodes/wired-node.js';
import { Lab, Member } from '../node-lab.js';

export const worker = (handling, groups = ['g a', 'g b']) => ({ names: null, groups, handling });
const attempts = [['g', 'a', false, 3]];
export const ONCE = worker({ adopts: true });
export const RETRYING = worker({ adopts: true, attempts });
/** Members whose profiles do not offer to adopt events. */
export const NOT_ADOPTING = worker({});
export const NOT_ADOPTING_RETRYING = worker({ attempts });

export const ORIGIN = { id: 'a'.repeat(32), zone: 'eu' };
export const KEYED = { payload: encodeEvent('a', 0, { [ORDERING_KEY_HEADER]: 'k' }) };
export const ERROR = { name: 'TypeError', message: 'No.' };

export const sequences = messages => messages.map(({ sequence }) => sequence);

/** Removes and returns the events that a member was sent to run. */
export const takeEvents = member => [...member.take('groupEvent'), ...member.take('groupEventWithHeader')];

export const encode = (sequence, more) =>
  encodeGroupMessage({ sequence, group: 'g', attempt: 1, pattern: 'a', payload: NO_BYTES, ...more });

const OTHER_LOGS = /^Joined cluster|GWYH_EVENT_MISSED/;

const DECODERS = {
  [Kind.groupEvent]: decodeGroupMessage,
  [Kind.groupEventWithHeader]: decodeWithHeader,
  [Kind.groupOffer]: decodeWithHeader,
};
const decode = message => ({ ...message, ...DECODERS[message.kind]?.(message.body) });

/** A node that owns events of group "g", and may be a member of it. */
export class GroupLab extends Lab {
  readonly owner = this.delivery.groupSender;
  /** The events that this node's handlers were given. */
  readonly held = [];
  /** The members that it has asked for their profiles. */
  readonly fetched = new Set();
  private lastSequence = 0;

  /** @param options.maxSendQueueBytes can be less than a node accepts, so that a few events fill the memory. */
  constructor({ maxSendQueueBytes = 2 ** 27, ...options } = {}) {
    const logs = [];
    const log = line => void (OTHER_LOGS.test(line) || logs.push(line));
    super({ logger: { log, warn: log, error: log }, closeTimeoutMs: 4_000, ...options });
    override(this.messaging.messenger, { maxBytes: maxSendQueueBytes });
    override(this.owner.events.budget, { limit: maxSendQueueBytes });
    // Each jitter is in the middle of its range.
    this.parts.settings.network.random = bytes => bytes.set([0, 0, 0, 128]);
    Object.assign(this, { logs, self: new Member(this, this.self.id), router: this.messaging.client.parts.router });
    this.parts.onLoss = loss => this.losses.push(loss);
    this.extendWire();
    this.preferEarlierMembers();
  }

  add(profile, { path = undefined, ...fields } = {}) {
    const member = super.add(profile, fields);
    if (path !== undefined) member.setPath(path);
    return member;
  }

  /** The stream to the member is discarded, and the member then answers again. */
  renewStream(member) {
    member.discardStream();
    member.setPath('responsive');
  }

  nameOf({ id }) {
    return this.parts.labels.nameOf(id);
  }

  /** The statistics of its emits. */
  meterOf(pattern = 'a') {
    return this.parts.meters.emitted(pattern);
  }

  /** The balancer learns that so many events of "g" have just failed at the member. */
  recordFailures({ id }, count: number) {
    const query = { routeId: 'failures', handler: groupHandlerName('g', 'a'), mustAdvertise: true };
    const { balancer, candidate } = this.router.targetOf(query, id);
    for (let i = 0; i < count; i++)
      balancer.record(candidate, 'failed', this.time, candidate.begin(this.time), this.time);
  }

  /** A member that has answered the registration. */
  addWorker(profile = ONCE, fields = {}) {
    const member = this.add(profile, fields);
    this.owner.registrations.requestFrom(member.id, this.time);
    this.answer(member, member.take('groupRegister'), 'groupRegistered', encodeNumber(0));
    return member;
  }

  addEmitter() {
    const member = this.add({ names: null });
    member.send('groupRegister', 0);
    member.take('groupRegistered');
    return member;
  }

  /** Makes this node a member whose handlers are busy. */
  joinGroup(pattern = 'a') {
    this.line = new WaitingLine();
    this.ownGroups.join([{ group: 'g', pattern, wildcards: pattern.includes('*'), attempts: 1 }], (_, event) => {
      event.wait(this.line, () => undefined);
      return this.held.push(event) > 0;
    });
  }

  emitToGroup({ key, tracker, pattern = 'a', group = 'g', ...more } = {}) {
    const destination = { routeId: JSON.stringify([group, pattern, more]), group, pattern, ...more };
    this.lastSequence++;
    this.owner.send(
      [destination],
      {
        sequence: this.lastSequence,
        payload: key === undefined ? NO_BYTES : encodeEvent(pattern, 0, { [ORDERING_KEY_HEADER]: key }),
        tracker,
      },
      undefined,
      this.time,
    );
  }

  /** A member sends this node an event to run. Returns the last one that the handlers were given. */
  hold(from, id, more) {
    from.send(more?.header ? 'groupEventWithHeader' : 'groupEvent', id, encode(id, more));
    return this.held.at(-1);
  }

  /** Makes this node the owner of another emitter's event. */
  adopt(header, more) {
    const message = { sequence: 9, group: 'g', attempt: 1, pattern: 'a', payload: NO_BYTES, ...more };
    this.owner.adoptOffered({ ...message, header: { origin: ORIGIN, ...header } });
    this.pass(0);
  }

  markWaiting(member, events) {
    this.answer(member, events, 'groupWaiting', encodeNumber(1));
  }

  answer(member, messages, name, body) {
    for (const { id } of messages) member.send(name, id, body);
    this.pass(0);
  }

  /** Delivers what this node has sent to itself. */
  loopBack() {
    for (const { kind, id, body } of this.self.inbox.splice(0))
      this.receive({ from: this.self.id, kind, id, body, length: body.length });
    this.pass(0);
  }

  get reasons() {
    return this.losses.map(({ sequence, reason, mayHaveRun }) => [sequence, reason, mayHaveRun]);
  }

  /** Messages to this node wait in `self.inbox`. Group events for a congested member stay in the queue of its stream. */
  private extendWire() {
    const { engine, self } = this;
    const { messenger } = this.messaging;
    const [send, sendRemote] = [engine.send.bind(engine), messenger.send.bind(messenger)];
    override(engine, {
      agreesWithReadyLink: true,
      areMembersInSync: true,
      abandon() {},
      send: (now, to, message) => {
        const { isCongested, congestedKind = Kind.groupEvent } = this.members.get(to) ?? {};
        return isCongested && message.kind === congestedKind ? { state: 'waiting' } : send(now, to, decode(message));
      },
    });
    override(engine.unicast, { withdraw: () => true, queuedInLane: id => Number(this.members.get(id).isCongested) });
    override(messenger, {
      send: (to, kind, id, body = NO_BYTES, ...rest) =>
        to === self.id ? self.record(decode({ kind, id, body })) : sendRemote(to, kind, id, body, ...rest),
    });
    watch(engine, 'send', (_now, to, { kind }) => kind === Kind.want && this.fetched.add(to));
  }

  /** So that a test knows where an event goes, the router is offered one member at a time, in the order they were added. */
  private preferEarlierMembers() {
    const { router } = this;
    const [choose, chooseByKey] = [router.choose.bind(router), router.chooseByKey.bind(router)];
    const firstOf = (chooseWithout, excluded) => {
      const ids = [...this.members.keys(), this.self.id];
      const choices = ids.values().map(id => chooseWithout([...(excluded ?? []), ...ids.filter(each => each !== id)]));
      return choices.find(choice => typeof choice !== 'string') ?? chooseWithout(excluded);
    };
    override(router, {
      choose: (query, excluded, now) => firstOf(ids => choose(query, ids, now), excluded),
      chooseByKey: (query, key, excluded, now) => firstOf(ids => chooseByKey(query, key, ids, now), excluded),
    });
  }
}

/** Removes a member's messages, and returns the names of their kinds. */
export const takeKinds = member =>
  member.inbox.splice(0).map(({ kind }) => Object.keys(Kind).find(name => Kind[name] === kind));
