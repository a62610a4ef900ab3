import type { ReplaySubject } from 'rxjs';
import type { GwyhNode } from '../../runtime/index.js';
import { followStatus, type GwyhStatus } from '../monitoring/gwyh.events.js';
import { type Expectation, InFlight, type TransportInternals, transportInternalsOf } from '../../runtime/internal.js';
import { watchHttpRequests } from '../internals/http-requests.js';
import { stopOnUnhandledSigterm } from '../shutdown/unhandled-sigterm.js';

interface Attachment {
  readonly node: GwyhNode;
  readonly internals: TransportInternals;
}

/** A client's node, and whether the client has seen it running. */
export class ClientConnection {
  /** Messages that have not reached the node yet: they wait for the connection or for an async serializer. */
  readonly preparing = new InFlight();
  isConnected = false;
  /** Watches from the start, because a route may be the first to use the client's own node. */
  private readonly isServer: (() => boolean) | undefined;
  private current: Attachment | undefined;
  /** Stays true for the current node. */
  private wasPastFirstJoin = false;
  private endStatus: (() => void) | undefined;
  private ignoreSigterm: (() => Promise<void>) | undefined;

  /**
   * @param getNode Called on first use, and again after {@link closeNode}.
   * @param connect The client's method, which a subclass may override.
   * @param expected What each node of the client is told to expect.
   * @param closeOwnNode Given if the client creates its own node.
   */
  constructor(
    private readonly getNode: () => GwyhNode,
    private readonly status$: ReplaySubject<GwyhStatus>,
    readonly connect: () => Promise<void>,
    private readonly expected: readonly Expectation[],
    private readonly closeOwnNode?: () => Promise<void>,
  ) {
    this.isServer = closeOwnNode && watchHttpRequests();
  }

  get node(): GwyhNode {
    return (this.current ?? this.attach()).node;
  }

  get internals(): TransportInternals {
    return (this.current ?? this.attach()).internals;
  }

  /** Undefined if there is no node yet. Unlike `node`, it creates none. */
  get meters(): TransportInternals['meters'] | undefined {
    return this.current?.internals.meters;
  }

  /** See `FirstSends.isOver`. Creates no node. */
  get isPastFirstJoin(): boolean {
    this.wasPastFirstJoin ||= this.current?.internals.isPastFirstJoin === true;
    return this.wasPastFirstJoin;
  }

  attach(): Attachment {
    const node = this.getNode();
    transportInternalsOf(node).expectGroups(this.expected);
    this.current = { node, internals: transportInternalsOf(node) };
    if (this.isServer !== undefined) this.current.internals.setServerCheck(this.isServer);
    if (this.closeOwnNode !== undefined)
      this.ignoreSigterm = stopOnUnhandledSigterm({ node, close: this.closeOwnNode });
    return this.current;
  }

  markConnected(): void {
    this.isConnected = true;
    this.endStatus ??= followStatus(this.node, this.status$);
  }

  disconnect(): void {
    this.isConnected = false;
    this.endStatus?.();
    this.endStatus = undefined;
  }

  async closeNode(): Promise<void> {
    await Promise.all([this.ignoreSigterm?.(), this.current?.node.close()]);
    this.current = undefined;
    this.wasPastFirstJoin = false;
  }
}
