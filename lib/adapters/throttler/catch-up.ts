import { GwyhNoHandlerError, type GwyhNode, type IncomingRequest, type MemberInfo, type NodeId } from '../../index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';

const NAMESPACE = 'gwyh:throttler';

/** How long a replica may take to send its first page, before the next one is asked. */
const FIRST_PAGE_MS = 2_000;

/** How many members are asked before it is known which are replicas. */
const GUESSES = 5;

/** An overload loses messages too, and frequent catching up would add to it. */
const PAUSE_MS = 30_000;

const NO_BYTES = new Uint8Array();

interface Counts {
  pages(): Iterable<Uint8Array>;
  receive(page: Uint8Array, from: NodeId): void;
}

/** Fetches all counts from another replica, and streams them to those that ask. */
export class CatchUp {
  private hasCaughtUp = false;
  private readonly first = Promise.withResolvers<void>();
  /** Set during a catch-up, and the pause after it. */
  private isBusy = false;
  private next: { from?: NodeId } | undefined;
  private cancelPause: (() => void) | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly name: string,
    private readonly counts: Counts,
  ) {
    node.serve(name, request => this.serve(request), { namespace: NAMESPACE });
    node.on('unready', () => node.isClosed && this.cancelPause?.());
  }

  /** @param from the replica to ask first. */
  start(from?: NodeId): void {
    this.next = { from: from ?? this.next?.from };
    if (!this.isBusy) void this.run();
  }

  /** Resolves after the first catch-up, once the node has turned out to be alone, or after `maxMs`. */
  async waitForFirst(maxMs: number): Promise<void> {
    const { clock } = this.node;
    const cancel = clock.schedule(clock.now() + maxMs, this.first.resolve);
    const internals = cacheInternalsOf(this.node);
    await Promise.race([this.first.promise, internals.awaitFirstJoin()]);
    if (!internals.joinState.isAlone) await this.first.promise;
    cancel();
  }

  private async run(): Promise<void> {
    const { clock } = this.node;
    this.isBusy = true;
    while (this.next !== undefined) {
      const { from } = this.next;
      this.next = undefined;
      try {
        await this.askReplicas(from);
        this.hasCaughtUp = true;
        this.first.resolve();
      } catch {
        this.next ??= { from };
      }
      if (this.node.isClosed) return;
      await new Promise<void>(resolve => {
        this.cancelPause = clock.schedule(clock.now() + PAUSE_MS, resolve);
      });
    }
    this.isBusy = false;
  }

  /** Asks one member after the other, until one knows all counts. Rejects if none did, and one of them failed. */
  private async askReplicas(first: NodeId | undefined): Promise<void> {
    const asked = new Set<NodeId>();
    let failure: unknown;
    for await (const { id } of this.candidates(first)) {
      if (asked.has(id)) continue;
      asked.add(id);
      try {
        if (await this.ask(id)) return;
      } catch (error) {
        if (!(error instanceof GwyhNoHandlerError)) failure = error;
      }
    }
    if (failure !== undefined) throw failure;
  }

  /** `findMembers()` can take seconds while several instances start, so some likely members come first. */
  private async *candidates(first: NodeId | undefined): AsyncGenerator<MemberInfo> {
    const { node } = this;
    const likely = node.members().filter(({ service }) => service === undefined || service === node.instance.service);
    yield* likely.filter(({ id }) => id === first);
    // A member that has answered comes before one that may have just been killed.
    yield* likely
      .toSorted((a, b) => (a.roundTripMs ?? FIRST_PAGE_MS) - (b.roundTripMs ?? FIRST_PAGE_MS))
      .slice(0, GUESSES);
    yield* await node.findMembers(this.name, { namespace: NAMESPACE, includeSelf: false });
  }

  /** Resolves with whether the replica knew all counts. */
  private ask(member: NodeId): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const next = (page: Uint8Array): void => (page.length === 0 ? resolve(false) : this.counts.receive(page, member));
      const options = { namespace: NAMESPACE, member, timeoutMs: FIRST_PAGE_MS };
      this.node.requestStream(this.name, NO_BYTES, { next, complete: () => resolve(true), error: reject }, options);
    });
  }

  /** An empty last page says that this replica is new too, and may not know all counts. */
  private async serve(request: IncomingRequest): Promise<void> {
    const { hasCaughtUp } = this;
    for (const page of this.counts.pages()) {
      if (!request.write(page)) await request.drained();
      if (request.isCancelled) return;
    }
    if (!hasCaughtUp) request.write(NO_BYTES);
    request.end();
  }
}
