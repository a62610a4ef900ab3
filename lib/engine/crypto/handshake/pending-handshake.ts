import { NO_BYTES } from '../../base/limits.js';
import { type Endpoint, formatEndpoint } from '../../base/endpoint.js';
import type { NodeId } from '../../base/node-id.js';
import sodium from '../../base/sodium.cjs';
import type { PreSharedKey } from '../keyring.js';
import type { HandshakeFailure } from './handshake-events.js';

/**
 * Change in the offset between wall and monotonic clock that counts as a jump, ms. Lower values restart handshakes
 * needlessly. Above the clock skew limit, a corrected clock would delay the first session by 15 s.
 */
export const CLOCK_SET_MS = 5_000;

/** A handshake that we began: waiting for an Ohai, then for a GoTeam. Holds secrets, so it is wiped when it ends. */
export class PendingHandshake {
  /** The endpoint as a map key. */
  readonly address: string;
  step: 'hello_sent' | 'okboss_sent' = 'hello_sent';

  /** Our receive index, signed Hello core, its MAC and ephemeral secret. New ones for every new Hello. */
  index = 0;
  core: Uint8Array = NO_BYTES;
  mac: Uint8Array = NO_BYTES;
  secretKey: Uint8Array = NO_BYTES;
  /** Wall clock minus monotonic clock when the Hello was created. */
  clockOffset = 0;
  /** When the last valid Ohai arrived. */
  answeredAt = -Infinity;
  /** Hellos sent in this attempt. */
  hellos = 0;

  /** Set once the Ohai arrives: the secrets for the GoTeam, and the OkBoss to retransmit unchanged. */
  secret: Uint8Array = NO_BYTES;
  goTeamKey: Uint8Array = NO_BYTES;
  remoteId: NodeId = '';
  okBoss: Uint8Array = NO_BYTES;
  okBossUntil = Infinity;
  okBossSentAt = -Infinity;

  /** Wait before the next resend, without its jitter. */
  delay = 0;
  /** The expected round trip if a message waits for the session, and the quick resends of this step so far. */
  roundTripMs = Infinity;
  quickResends = 0;
  resendAt = 0;
  /** The node whose answer ends the handshake without a session, if it was begun by `hail()`. */
  occupant: NodeId | undefined;
  /** Members other than the expected one that were dialled at this address in the meantime. */
  readonly otherIds: NodeId[] = [];
  /** The reason to report if the dial fails. */
  failure: HandshakeFailure = 'no_answer';

  constructor(
    readonly to: Endpoint,
    readonly expectedId: NodeId | undefined,
    public key: PreSharedKey,
    public giveUpAt: number,
  ) {
    this.address = formatEndpoint(to);
  }

  get deadline(): number {
    return Math.min(this.resendAt, this.giveUpAt, this.okBossUntil);
  }

  /** Zeroes the secrets of the current attempt. */
  wipe(): void {
    sodium.sodium_memzero(this.secretKey);
    sodium.sodium_memzero(this.secret);
    sodium.sodium_memzero(this.goTeamKey);
    this.secretKey = this.secret = this.goTeamKey = this.okBoss = NO_BYTES;
    this.okBossUntil = Infinity;
  }
}
