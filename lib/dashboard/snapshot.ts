/** What the server sends to the page. */
export interface Snapshot {
  readonly cluster: string;
  readonly isConnected: boolean;
  readonly members: readonly MemberView[];
  readonly probeOrigin?: string;
}

export interface MemberView {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly zone: string;
  readonly tags: Readonly<Record<string, string>>;
  readonly state: 'up' | 'suspect' | 'down' | 'left';
  readonly isVisitor: boolean;
  /** Why there are no figures. */
  readonly problem?: 'older version' | 'no answer';
  readonly sentPerSecond?: number;
  readonly receivedPerSecond?: number;
  readonly missed?: number;
  readonly links: readonly LinkView[];
  /** Whether it was a live member when the latest probe was sent. */
  readonly isProbeTarget: boolean;
  /** How the latest probe arrived. */
  readonly arrival?: { readonly receivedFrom: string; readonly hops: number };
  readonly actions: readonly string[];
}

export interface LinkView {
  readonly id: string;
  readonly roundTripMs?: number;
  readonly lossShare: number;
}
