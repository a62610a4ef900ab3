import type { ModulesContainer } from '@nestjs/core';
import {
  groupEventId,
  InFlight,
  type Loss,
  nodeScope,
  ORDERING_KEY_HEADER,
  transportInternalsOf,
} from '../../runtime/internal.js';
import type { GwyhNode } from '../../runtime/index.js';
import type { Log } from '../../shared/index.js';
import { decodeEvent } from '../codec/event-codec.js';
import { withoutOrderingKey } from '../codec/ordering-key-header.js';
import type { GracePeriod } from '../options/grace-period.js';
import { type GwyhUndeliveredEvent, ON_UNDELIVERED } from './on-gwyh-undelivered.decorator.js';

/** Modules can be loaded lazily, but searching all providers for each event would be slow, ms. */
const SEARCH_INTERVAL_MS = 100;

/** Calls the application's `@OnGwyhUndelivered()` methods, in a later turn, since they may emit. */
export class UndeliveredHooks {
  private readonly losses: Loss[] = [];
  private readonly running = new InFlight();
  private methods: ReturnType<typeof ON_UNDELIVERED.find> = [];
  private searchedAt = -Infinity;

  constructor(
    private readonly node: GwyhNode,
    private readonly modules: ModulesContainer,
    private readonly gracePeriod: GracePeriod,
    private readonly logger: Log,
  ) {
    transportInternalsOf(node).setLossListener(
      loss => this.add(loss),
      () => this.hasMethods(),
    );
    nodeScope.getStore()?.watch?.(this);
  }

  get hasPendingEvents(): boolean {
    return this.running.size > 0;
  }

  /** Throws if a method belongs to a request-scoped class. */
  start(): void {
    ON_UNDELIVERED.checkScopes(this.modules);
    this.methods = ON_UNDELIVERED.find(this.modules, this.logger);
    if (this.methods.length > 0) transportInternalsOf(this.node).becomeHeir();
  }

  /** The node closes after all shutdown hooks, when a method would find its database closed. This reports earlier. */
  async settleEvents(): Promise<void> {
    this.methods = ON_UNDELIVERED.find(this.modules, this.logger);
    if (this.methods.length === 0) return;
    await transportInternalsOf(this.node).shutdown.settleEvents();
    await this.finish();
  }

  async finish(): Promise<void> {
    this.reportPending();
    if (await this.running.settled(this.gracePeriod.totalMs)) return;
    this.gracePeriod.warnOfRunning(this.running.size, 'calls of @OnGwyhUndelivered()', this.logger);
  }

  private add(loss: Loss): void {
    const { clock } = this.node;
    if (this.hasMethods() && this.losses.push(loss) === 1) clock.schedule(clock.now(), () => this.reportPending());
  }

  private hasMethods(): boolean {
    const now = this.node.clock.now();
    if (now - this.searchedAt >= SEARCH_INTERVAL_MS) {
      this.methods = ON_UNDELIVERED.find(this.modules, this.logger);
      this.searchedAt = now;
    }
    return this.methods.length > 0;
  }

  private reportPending(): void {
    for (const loss of this.losses.splice(0)) {
      for (const call of this.methods) this.running.track(call(this.describe(loss)));
    }
  }

  private describe(loss: Loss): GwyhUndeliveredEvent {
    const { pattern, sequence, service, group, member, reason, mayHaveRun, confirm = false, count = 1 } = loss;
    const eventId = sequence === undefined ? undefined : groupEventId(loss.origin ?? this.node.id, sequence);
    const outcome = { reason, mayHaveRun, attempts: loss.attempts ?? 0, error: loss.error };
    return { pattern, ...decode(loss), eventId, service, group, member, ...outcome, confirm, count };
  }
}

function decode({ payload }: Loss): Pick<GwyhUndeliveredEvent, 'data' | 'headers' | 'key'> {
  try {
    const event = payload && decodeEvent(payload);
    const metadata = event?.metadata ?? {};
    return { data: event?.data, headers: withoutOrderingKey(metadata), key: metadata[ORDERING_KEY_HEADER] };
  } catch {
    // An override of broadcast() may have changed the bytes.
    return { data: payload, headers: {} };
  }
}
