import type { Peer } from '../../peers/peer.js';
import { ForwardingMode } from '../../wire/frame.js';
import type { OriginStream } from './origin-stream.js';

/** How long a graft or prune of a border link lasts, ms. Each expiry risks a delay on a bridge that is still broken. */
export const LEASE_MS = 30_000;

/** A transit lasts this long, ms, unless the receiver renews it. */
export const TRANSIT_LEASE_MS = 5_000;

/** How the stream is sent to the peer. On a border link this follows from the bridges, unless the peer asked otherwise. */
export function sendModeOf(stream: OriginStream, peer: Peer, now: number): ForwardingMode {
  if (!peer.isBorder) {
    return (stream.routing.hasModes ? stream.links.get(peer)?.sendMode : undefined) ?? ForwardingMode.unset;
  }
  const link = stream.links.get(peer);
  const classes = stream.isLocal ? peer.roles.bridgeClasses : 0;
  const isLeased = link !== undefined && now < link.leasedUntil;
  if (isLeased ? link.isLeasedEager : (classes & stream.originClass) !== 0) return ForwardingMode.eager;
  return classes === 0 ? ForwardingMode.silent : ForwardingMode.lazy;
}

/** Whether the peer gets a marker instead of a message that is restricted to these zones. */
export function isWithheld(
  stream: OriginStream,
  peer: Peer,
  zones: readonly string[] | undefined,
  now: number,
): boolean {
  return zones !== undefined && peer.getsMarkers && !zones.includes(peer.zone) && !hasTransit(stream, peer, now);
}

/** The zones to which all sequences from `first` to `last` are restricted; undefined if they differ or are not. */
export function commonZones(stream: OriginStream, first: number, last: number): readonly string[] | undefined {
  const scope = stream.scopes?.find(last);
  return scope !== undefined && scope.first <= first ? scope.zones : undefined;
}

/** Whether the peer has asked for the stream's restricted messages, whatever their zones. */
export function hasTransit(stream: OriginStream, peer: Peer, now: number): boolean {
  return now < (stream.links.get(peer)?.transitUntil ?? -Infinity);
}
