import type { ReplaySubject } from 'rxjs';
import type { GwyhNode, MemberEventName, MemberInfo, MissedInfo } from '../../runtime/index.js';

/**
 * Values of the `status` observable of the server and the client:
 * - `listening`: the socket is bound, but the node cannot yet both send and receive events.
 * - `ready`: the node sends events to at least one peer and receives them from at least one.
 * - `closed`: the node has left the cluster or is leaving.
 *
 * @publicApi
 */
export type GwyhStatus = 'listening' | 'ready' | 'closed';

/**
 * Events of `GwyhServer.on()` and `GwyhClientProxy.on()`. A member is `suspect` when it stops responding, `down` when
 * no node can reach it, and `left` after a graceful shutdown.
 *
 * @publicApi
 */
export type GwyhEvents = {
  /** A member has joined, or has refuted a suspicion. */
  up: (member: MemberInfo) => void;
  /** A member does not answer. */
  suspect: (member: MemberInfo) => void;
  /** A suspected member was declared dead. */
  down: (member: MemberInfo) => void;
  /** A member has shut down gracefully. */
  left: (member: MemberInfo) => void;
  /** The tags of a member have changed. */
  tags: (member: MemberInfo) => void;
  /** This node is connected to the cluster. */
  ready: () => void;
  /** This node has lost its connection to the cluster. */
  unready: () => void;
  /** This instance has missed events. Flush or reload whatever depends on them. */
  missed: (info: MissedInfo) => void;
};

/** Publishes the status of a started node to `status$`. Returns a function that stops publishing. */
export function followStatus(node: GwyhNode, status$: ReplaySubject<GwyhStatus>): () => void {
  status$.next(node.isReady ? 'ready' : 'listening');
  const stops = [
    node.on('ready', () => status$.next('ready')),
    // Closing also emits 'unready'.
    node.on('unready', () => status$.next(node.isClosed ? 'closed' : 'listening')),
  ];
  return () => {
    for (const stop of stops) stop();
    status$.next('closed');
  };
}

/** `node.on()` for an event that is known only when called. */
export function listenTo<Event extends keyof GwyhEvents>(
  node: GwyhNode,
  event: Event,
  callback: GwyhEvents[Event],
): () => void {
  return node.on(event as MemberEventName, callback as GwyhEvents[MemberEventName]);
}
