import { type Endpoint, isLoopback, sameEndpoint } from '../base/endpoint.js';
import type { RandomFill } from '../base/random.js';
import { PATH_TOKEN_BYTES } from '../wire/link-frames.js';

/** Min time between two path challenges to one peer, ms. */
export const CHALLENGE_MS = 1_000;

/** Where a peer is reached, the validation of a new address, and how both relate to the member table. */
export class PeerAddress {
  /** An unvalidated source address, and the token that must come back from it. */
  candidate: { endpoint: Endpoint; token: Uint8Array; sentAt: number } | undefined;
  /** The peer's address in the member table, set when it replied from a different one. */
  listedAt: Endpoint | undefined;
  /** Whether the peer advertises an address, which makes its source address irrelevant to other nodes. */
  isAdvertised = false;
  /** The peer's incarnation when it moved. A higher one shows that it has announced the move. */
  movedUnder = -1;

  /** No challenge is sent before this time, monotonic ms. */
  private settledUntil = -Infinity;
  /** Whether a packet has come from `endpoint`. */
  private hasReceived = false;
  /** Whether the last handshake used the address in the member table. */
  private isListed = false;
  private former: Endpoint | undefined;

  constructor(public endpoint: Endpoint) {}

  /** Whether the peer answers at its listed address but never sends from it, as a host with two addresses does. */
  get isAlias(): boolean {
    return this.isListed && !this.hasReceived;
  }

  /** Whether dialling `listedAt` can distinguish a move from a second address. Another IP family may be unreachable. */
  get mayHaveMoved(): boolean {
    const { listedAt, endpoint } = this;
    if (listedAt === undefined || isLoopback(listedAt)) return false;
    return listedAt.address.includes(':') === endpoint.address.includes(':');
  }

  /** Whether the peer has moved away from this address, so that a record with it is out of date. */
  isFormer(endpoint: Endpoint | undefined): boolean {
    return endpoint !== undefined && this.former !== undefined && sameEndpoint(this.former, endpoint);
  }

  /** Records the source of an authentic packet. Returns whether it is the current address. */
  receivedFrom(from: Endpoint): boolean {
    const isCurrent = sameEndpoint(from, this.endpoint);
    if (isCurrent) this.hasReceived = true;
    return isCurrent;
  }

  moveTo(endpoint: Endpoint): void {
    this.endpoint = endpoint;
    this.hasReceived = false;
  }

  /** Returns the token to send to a new source address, or undefined if it is too soon. */
  challenge(from: Endpoint, random: RandomFill, now: number): Uint8Array | undefined {
    const { candidate } = this;
    if (now < this.settledUntil || this.isValidating(now)) return undefined;
    // A repeated address keeps its token, because the response to the last challenge may be in flight.
    const isSame = candidate !== undefined && sameEndpoint(candidate.endpoint, from);
    const token = isSame ? candidate.token : new Uint8Array(PATH_TOKEN_BYTES);
    if (!isSame) random(token);
    this.candidate = { endpoint: from, token, sentAt: now };
    return token;
  }

  /** Returns the address that a path response validates, if any. */
  validate(from: Endpoint, token: Uint8Array, now: number): Endpoint | undefined {
    const { candidate } = this;
    if (candidate === undefined || !sameEndpoint(candidate.endpoint, from)) return undefined;
    if (token.some((byte, i) => byte !== candidate.token[i])) return undefined;
    this.candidate = undefined;
    // Two hosts with two addresses each could keep migrating in step. A random pause lets one go first.
    this.settledUntil = now + CHALLENGE_MS * (1 + token[0]! / 256);
    return candidate.endpoint;
  }

  /** Whether a new source address was challenged just now, and has not answered yet. */
  isValidating(now: number): boolean {
    return this.candidate !== undefined && now - this.candidate.sentAt < CHALLENGE_MS;
  }

  cancelChallenge(): void {
    this.candidate = undefined;
  }

  setAdvertised(isAdvertised: boolean): void {
    this.isAdvertised = isAdvertised;
  }

  setListed(isListed: boolean): void {
    this.isListed = isListed;
  }

  /** A handshake found the peer at another address than this one from the member table. */
  foundAwayFrom(listed: Endpoint): void {
    this.former = listed;
    this.listedAt = listed;
  }

  /** Other nodes have learned the current address. */
  listingUpdated(): void {
    this.listedAt = undefined;
  }

  /** Records a move away from the member's entry. Returns false if other nodes already use the new address. */
  movedFrom(listed: Endpoint, incarnation: number): boolean {
    if (!sameEndpoint(listed, this.endpoint)) this.former = listed;
    if (this.listedAt !== undefined && sameEndpoint(this.listedAt, this.endpoint)) return false;
    this.listedAt = undefined;
    this.movedUnder = incarnation;
    return true;
  }
}
