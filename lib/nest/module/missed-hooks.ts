import type { ModulesContainer } from '@nestjs/core';
import { mergeMissed } from '../../runtime/internal.js';
import type { GwyhNode, MissedInfo } from '../../runtime/index.js';
import type { Log } from '../../shared/index.js';
import { ON_MISSED } from './on-gwyh-missed.decorator.js';

/** Calls the application's `@OnGwyhMissed()` methods. Holds notifications until the application has started. */
export class MissedHooks {
  private isAttached = false;
  private held: MissedInfo | undefined;

  constructor(
    node: GwyhNode,
    private readonly modules: ModulesContainer,
    private readonly logger: Log,
  ) {
    node.on('missed', info => this.notify(info));
  }

  /** Throws if a method belongs to a request-scoped class. */
  attach(): void {
    ON_MISSED.checkScopes(this.modules);
    this.isAttached = true;
    if (this.held !== undefined) this.notify(this.held);
    this.held = undefined;
  }

  private notify(info: MissedInfo): void {
    if (!this.isAttached) {
      this.held = mergeMissed(this.held, info);
      return;
    }
    for (const call of ON_MISSED.find(this.modules, this.logger)) void call(info);
  }
}
