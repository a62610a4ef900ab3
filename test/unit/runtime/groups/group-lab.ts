import { encodeGroupMessage, encodeNumber, HANDS_OVER } from '../../../../lib/runtime/messaging/group-messages.js';
import { Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { WaitingLine } from '../../../../lib/runtime/messaging/waiting-line.js';
import { encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { ORDERING_KEY_HEADER } from '../../../../lib/runtime/messaging/ordering-key.js';
import { Lab } from '../delivery/lab.js';

export const worker = (handling, groups = ['g a', 'g b']) => ({ names: null, groups, handling });
const attempts = [['g', 'a', false, 3]];
export const ONCE = worker({ adopts: true });
export const RETRYING = worker({ adopts: true, attempts });
/** Members whose profiles do not offer to adopt events. */
export const NOT_ADOPTING = worker({});
export const NOT_ADOPTING_RETRYING = worker({ attempts });

export const sequences = messages => messages.map(({ sequence }) => sequence);

/** Removes and returns the events that a member was sent to run. */
export const takeEvents = member => [...member.take('groupEvent'), ...member.take('groupEventWithHeader')];

export const encode = (sequence, more) =>
  encodeGroupMessage({ sequence, group: 'g', attempt: 1, pattern: 'a', payload: NO_BYTES, ...more });

/** A node that owns events of group "g", and may be a member of it. */
export class GroupLab extends Lab {
  readonly owner = this.delivery.groupSender;
  /** The events that this node's handlers were given. */
  readonly held = [];
  private lastSequence = 0;

  /** A member that has answered the registration. */
  addWorker(profile = ONCE, fields = {}) {
    const member = this.add(profile, fields);
    this.owner.registrations.requestFrom(member.id, this.time);
    this.answer(member, member.take('groupRegister'), 'groupRegistered', encodeNumber(0));
    return member;
  }

  addEmitter() {
    const member = this.add({ names: null });
    member.send('groupRegister', 0, HANDS_OVER);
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
}

/** Removes a member's messages, and returns the names of their kinds. */
export const takeKinds = member =>
  member.inbox.splice(0).map(({ kind }) => Object.keys(Kind).find(name => Kind[name] === kind));
