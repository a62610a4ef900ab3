/** The requests between a reader and a key's home. See docs/internals/protocol/cache.md. */

/** A `Basis` with relative times. It is a tuple, because a header can have thousands. */
export type SentBasis = readonly [
  tags: readonly string[],
  startedMs: number,
  handlerStartedMs: number,
  sourceLagMs: number,
];

/** Describes a loaded value. Its times are in ms from the start of the lease, so no clock time travels. */
export interface ValueHeader {
  readonly fingerprint?: string;
  readonly own: SentBasis;
  readonly inherited: readonly SentBasis[];
  /** Whether `inherit: false` has left out the tags of inner entries. */
  readonly omitsInherited: boolean;
  /** As in `Entry`. */
  readonly loadedMs: number;
  readonly freshUntilMs: number;
  readonly trustedUntilMs: number;
  readonly recheckMs: number;
}

/** On the node's clock and on `performance.now()`, which differ in tests. */
export interface Age {
  readonly nodeMs: number;
  readonly processMs: number;
}

export interface FetchQuestion {
  readonly type: 'fetch';
  readonly id: string;
  readonly maxAgeMs: number;
  /** Set if the reader's own loader has begun, and so cannot have a lease. */
  readonly isRacing?: boolean;
}

export interface ValueAnswer {
  readonly type: 'value';
  /** The age of the value's lease when the question arrived. */
  readonly age: Age;
  readonly header: ValueHeader;
}

export type Question =
  | FetchQuestion
  | { readonly type: 'renew' | 'release'; readonly id: string; readonly lease: number }
  | { readonly type: 'offer'; readonly id: string; readonly lease: number; readonly header: ValueHeader };

export type Answer =
  | ValueAnswer
  | { readonly type: 'granted'; readonly lease: number }
  | { readonly type: 'pending' | 'declined' };
