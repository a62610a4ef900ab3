import type { GwyhEngine, NodeId } from '../../engine/index.js';

/**
 * An instance is a member that is no tool. A visitor makes a lone node ready, but is not its cluster.
 *
 * | Stage      | Meaning                                                          |
 * | ---------- | ---------------------------------------------------------------- |
 * | `new`      | The node has never been ready.                                   |
 * | `visited`  | The node has been ready, but only with tools.                    |
 * | `joined`   | The node is ready, and knows another instance.                   |
 * | `isolated` | The node had joined, and has lost its links or the last instance. |
 */
export type JoinStage = 'new' | 'visited' | 'joined' | 'isolated';

/** Both methods tell the present, which may be ahead of the node's events. */
export interface JoinHost {
  isReady(): boolean;
  findInstance(): NodeId | undefined;
}

type StageListener = (stage: JoinStage, before: JoinStage) => void;

interface StageListeners {
  add(listener: StageListener): () => void;
  readonly emit: StageListener;
}

/** The first join since a call of `JoinState.expectJoin()`. */
export interface ExpectedJoin {
  readonly isPending: boolean;
}

/** Knows whether a node has joined its cluster, and whether it is alone. No other part of the runtime tracks that. */
export class JoinState {
  stage: JoinStage = 'new';
  /** Whether the node has met members, and the last of them was reported down. */
  hasLostAllMembers = false;
  /** As the node's events have reported it, so that a short loss of all links is not overlooked. */
  private isReady = false;
  private instance: NodeId | undefined;
  /** An instance that the node knew at its first join. */
  private joinedWith: NodeId | undefined;
  private readonly expectedJoins: { isPending: boolean }[] = [];

  constructor(
    private readonly host: JoinHost,
    private readonly listeners: StageListeners,
  ) {}

  get hasJoined(): boolean {
    return this.stage === 'joined' || this.stage === 'isolated';
  }

  /** Whether the node exchanges events with no instance now. Also true before the first join, and while it closes. */
  get isAlone(): boolean {
    return this.instance === undefined || !this.host.isReady();
  }

  /** Whether nobody can lack this node's events: there is no member, no other seed, and no member was lost. */
  isOnlyInstance(engine: GwyhEngine): boolean {
    return !this.hasLostAllMembers && !engine.expectsPeers(engine.now);
  }

  /** Returns a function that removes the listener. */
  onChange(listener: StageListener): () => void {
    return this.listeners.add(listener);
  }

  /**
   * Calls the listener as soon as the node is not alone, which may be at once. If the other instance turns out to be a
   * visitor, the join is pending again.
   */
  expectJoin(listener: () => void): ExpectedJoin {
    const join = { isPending: this.isAlone };
    this.expectedJoins.push(join);
    this.onChange(stage => {
      if (stage !== 'joined' || !join.isPending) return;
      join.isPending = false;
      listener();
    });
    if (!join.isPending) listener();
    return join;
  }

  readinessChanged(isReady: boolean): void {
    this.isReady = isReady;
    this.update();
  }

  /** Call before any other part learns of a member's change, and `update()` after all have. */
  noteMemberChange(isDown: boolean, liveMembers: number): void {
    this.hasLostAllMembers = isDown && liveMembers === 0;
  }

  /** A visitor in an ordinary zone passes for an instance until its tag arrives. */
  visitorFound(id: NodeId): void {
    const other = this.host.findInstance();
    if (id === this.joinedWith) this.joinedWith = other;
    if (id === this.instance && other === undefined) for (const join of this.expectedJoins) join.isPending = true;
    this.update();
  }

  update(): void {
    const before = this.stage;
    this.instance = this.host.findInstance();
    if (this.isReady) this.joinedWith ??= this.instance;
    this.stage = this.nextStage();
    if (this.stage !== before) this.listeners.emit(this.stage, before);
  }

  private nextStage(): JoinStage {
    if (this.isReady && this.instance !== undefined) return 'joined';
    if (this.joinedWith !== undefined) return 'isolated';
    return this.stage === 'new' && !this.isReady ? 'new' : 'visited';
  }
}
