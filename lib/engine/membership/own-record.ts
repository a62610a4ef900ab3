import { MAX_INCARNATION, type MemberRecord, recordHash } from '../base/member.js';
import type { EngineOptions } from '../context/engine-options.js';

export class OwnRecord {
  /** This record's part of the digest, cached because every heartbeat needs it. */
  hash: number;
  /** The wire record. Without an advertised endpoint, peers use the address they observe. */
  record: MemberRecord;
  refutedAt = -Infinity;

  constructor({ id, zone, advertised }: EngineOptions, incarnation: number) {
    this.record = { id, zone, incarnation, state: 'up', endpoint: advertised };
    this.hash = recordHash(id, incarnation);
  }

  get hasLeft(): boolean {
    return this.record.state === 'left';
  }

  leave(): void {
    this.record = { ...this.record, state: 'left' };
  }

  /** Raises the incarnation above both the given and the current one. */
  refute(reported: number, now: number): void {
    const incarnation = Math.min(Math.max(reported, this.record.incarnation) + 1, MAX_INCARNATION);
    this.record = { ...this.record, incarnation };
    this.hash = recordHash(this.record.id, incarnation);
    this.refutedAt = now;
  }
}
