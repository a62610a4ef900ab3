import { announcesInterest, Capability, type NodeId, type Peer } from '../../../engine/index.js';

/** Of the delivery protocol: 1 in release 0.5.0, up to 5 in 0.10.0. Release 0.4.0 announces none, which counts as 0. */
export const REVISION = 5;

/** A member's `Interest`. Undefined until the member is ready and its profile has arrived, and before release 0.4.0. */
type Revised = { readonly revision: number } | undefined;

/**
 * The features that older releases lack, oldest first. Delivery and the directory ask here, and compare no revisions.
 *
 * A node shows a feature in one of three places:
 *
 * - Its hello has `Capability` bits. Only peers see them, so they suit frames, and the engine asks for nothing else.
 * - Its id has a mark, which every member sees at once. There is only one, which says that an interest will follow.
 * - Its catalog has a revision and flags. Every member sees them, but only once the profile has arrived.
 *
 * See "What each release added" in docs/internals/protocol/README.md.
 */
export const Supports = {
  /** 0.2.0: takes requests and profiles. */
  unicast: (peer: Peer): boolean => peer.supports(Capability.unicast),

  /** 0.4.0: announces which events it wants, takes them directly, and catches up on them. */
  interest: (id: NodeId): boolean => announcesInterest(id),

  /** 0.5.0: takes its stream through a relay. Unlike `Capability.relay`, this shows without a session. */
  relayedStream: (interest: Revised): boolean => hasRevision(interest, 1),

  /** 0.5.0: lets direct events pass gossiped ones that it does not want. */
  passingGossip: (interest: Revised): boolean => hasRevision(interest, 1),

  /** 0.5.0: runs handlers outside groups for the events of its service. Assumed of a member that is not ready yet. */
  serviceEvents: (id: NodeId, interest: Revised): boolean =>
    announcesInterest(id) && (interest === undefined || hasRevision(interest, 1)),

  /** 0.5.0: takes a catalog as edits of another. A capability of the same release shows that before the member is ready. */
  catalogEdits: (peer: Peer | undefined, interest: Revised): boolean =>
    peer?.supports(Capability.relay) ?? hasRevision(interest, 1),

  /** 0.6.0: takes the events for its service from the emitter's log, and not as copies. */
  serviceLog: (interest: Revised): boolean => hasRevision(interest, 2),

  /** 0.6.0: as a member of a group, reads event headers, reports and returns waiting events, and adopts events. */
  adoption: (handling: { readonly adopts?: true }): boolean => handling.adopts === true,

  /** 0.7.0: as a member of a group, says that its application takes the events that it gives up. */
  deadLetters: (handling: { readonly deadLetters?: true }): boolean => handling.deadLetters === true,

  /** 0.7.0: keeps a closing emitter's farewell, and follows a referral to one. */
  referrals: (interest: Revised): boolean => hasRevision(interest, 3),

  /** 0.7.0: reports the events that a member had adopted when it crashed. */
  witnessing: (interest: Revised): boolean => hasRevision(interest, 3),

  /** 0.7.0: reads preambles. */
  preambles: (interest: Revised): boolean => hasRevision(interest, 3),

  /** 0.8.0: its cache awaits the invalidations that a preamble names and does not repeat, and does not flush. */
  gaps: (interest: Revised): boolean => hasRevision(interest, 4),

  /** 0.8.0: stores dead letters, including those of the departed instances of its service. */
  inheritance: (handling: { readonly heir?: true }): boolean => handling.heir === true,

  /** 0.8.0: sends the dead letters of adopted events to an heir. Assumed of a member that is not ready yet. */
  deadLetterForwarding: (id: NodeId, interest: Revised): boolean =>
    announcesInterest(id) && (interest === undefined || hasRevision(interest, 4)),

  /** 0.8.0: says when it joined. */
  joinQueries: (interest: Revised): boolean => hasRevision(interest, 4),

  /** 0.10.0: after a gossiped warning of late events, raises `missed` again if the emitter falls silent. */
  awaitingWarnings: (interest: Revised): boolean => hasRevision(interest, 5),
} as const;

function hasRevision(interest: Revised, revision: number): boolean {
  return interest !== undefined && interest.revision >= revision;
}
