import type { MemberId } from '../base/invalidation.js';
import type { Moment } from '../base/moment.js';
import type { Snapshot } from '../values/snapshot.js';
import type { EncodedValue } from '../values/value-codec.js';

/** Orders a key's changes in the same way on all replicas. See "Versions" in docs/internals/protocol/store.md. */
export interface Version {
  readonly stamp: number;
  readonly turn: number;
  readonly writer: MemberId;
}

/**
 * - `state`: a value that may exist nowhere else, such as a session.
 * - `loaded`: a value that can be loaded again, and so may be dropped when in doubt.
 * - `deleted`: a tombstone, which keeps older versions from coming back.
 * - `cleared`: the tombstone of a whole namespace, whose tag is its id.
 */
export type RowKind = 'state' | 'loaded' | 'deleted' | 'cleared';

export interface StoredValue extends Partial<EncodedValue> {
  readonly bytes: number;
  /** Takes the place of `body` in a value that cannot travel. */
  readonly snapshot?: Pick<Snapshot, 'copy'>;
  /** Whether it is what a Keyv has serialized. */
  readonly isText?: boolean | undefined;
}

/** The last change of a key. */
export interface Row extends Version {
  readonly id: string;
  /** Set if the id does not show the key. */
  readonly key?: string | undefined;
  /** The tag of its namespace. */
  readonly tags: readonly [string];
  readonly kind: RowKind;
  /** Undefined if only other replicas have the value, or if there is none. */
  readonly value?: StoredValue | undefined;
  /** The replica to ask for a missing value. */
  readonly holder?: MemberId | undefined;
  /** The state that the key had, until the missing value has come. Its writer may die before it has sent it. */
  readonly replaced?: Row | undefined;
  /** For finding equal values. */
  readonly digest?: string | undefined;
  /** When it was written, or when its load began. */
  readonly since: Moment;
  readonly loadMs?: number;
  /** On the wall clock, as in Keyv. */
  readonly expiresAt: number;
  /** When a value from a second store must be read there again, on the node's clock. */
  readonly recheckAt?: number | undefined;
  /** The store of this process that has loaded it. */
  readonly loadedBy?: object | undefined;
  /** Set for a load, which changes nothing at its source: the serialization of the replicas that can use it. */
  readonly loadFormat?: string | undefined;
}

/** Positive if `a` is the newer one. */
export function compareVersions(a: Version, b: Version): number {
  return a.stamp - b.stamp || a.turn - b.turn || Number(a.writer > b.writer) - Number(a.writer < b.writer);
}

/** Whether the key has a value, here or on another replica. */
export function isLive({ kind, expiresAt }: Row): boolean {
  return (kind === 'state' || kind === 'loaded') && Date.now() < expiresAt;
}

export function asTombstone(row: Row): Row {
  return { ...row, kind: 'deleted', value: undefined, replaced: undefined, expiresAt: 0 };
}

/** A hybrid logical clock: each tick follows all that this replica has seen, however wrong the wall clocks are. */
export class VersionClock {
  last = 0;

  tick(): number {
    this.last = Math.max(this.last + 1, Math.floor(Date.now() * 1_000));
    return this.last;
  }

  observe(time: number): void {
    this.last = Math.max(this.last, time);
  }
}
