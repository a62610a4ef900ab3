import type { NodeId } from '../../engine/index.js';
import type { MessagingParts } from '../routing/messaging-parts.js';

/**
 * The announced profiles that a closing emitter waits for, because one may name a new group for its last events. Their
 * authors are not dialled: in a deploy on a full CPU, the handshakes of all closing nodes would add to the overload.
 */
export class ProfilesAtClose {
  private readonly authors = new Set<NodeId>();
  /** An application closes in two steps, and must not wait for the same profiles in both. */
  private hasGivenUp = false;

  constructor(private readonly parts: Pick<MessagingParts, 'directory' | 'engine' | 'settings'>) {}

  get size(): number {
    return this.authors.size;
  }

  /** Adds the profiles that have been announced so far. Waiting for later ones too might never end in a deploy. */
  addOutdated(): void {
    if (this.hasGivenUp) return;
    const { engine, directory } = this.parts;
    for (const { id } of engine.members) if (directory.isOutdated(id)) this.authors.add(id);
  }

  /** A member that is down stays awaited, since it may be this node that is cut off. */
  reviewMember(id: NodeId): void {
    const { engine, directory } = this.parts;
    if (!directory.isOutdated(id) || engine.member(id)?.state === 'left') this.authors.delete(id);
  }

  /** Reports the profiles that have not arrived. */
  giveUp(): void {
    const { size } = this;
    if (size === 0) return;
    this.authors.clear();
    this.hasGivenUp = true;
    this.parts.settings.logger.warn(
      'GWYH_EVENT_NOT_CONFIRMED',
      `Shutting down before learning the current handlers of ${size === 1 ? '1 member' : `${size} members`}. ` +
        'A queue group whose first member has just started may have missed the last events of this node. ' +
        'Check the network and the CPU, or raise "closeTimeoutMs".',
    );
  }
}
