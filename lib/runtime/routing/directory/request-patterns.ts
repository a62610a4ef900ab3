import type { GwyhEngine } from '../../../engine/index.js';
import { GwyhArgumentError } from '../../../shared/index.js';
import type { Messenger } from '../../messaging/messenger.js';
import type { Directory } from './directory.js';
import type { Catalog } from './profile.js';

/** Finds the `@MessagePattern()` that an event was probably meant for, without walking the members for each event. */
export class RequestPatterns {
  /** The distinct catalogs of the other members. Undefined until they are needed. */
  private catalogs: Catalog[] | undefined;

  constructor(private readonly parts: { directory: Directory; engine: GwyhEngine; messenger: Messenger }) {}

  /** Must be called when the state or the profile of a member has changed. */
  reset(): void {
    this.catalogs = undefined;
  }

  /** Whether a member, or this node, has a request handler with exactly this pattern. */
  has(pattern: string): boolean {
    const { directory, engine, messenger } = this.parts;
    this.catalogs ??= [...new Set(engine.members.map(({ id }) => directory.profileOf(id).catalog))];
    const own = directory.profileOf(messenger.self.id).catalog;
    return own.hasMessagePattern(pattern) || this.catalogs.some(catalog => catalog.hasMessagePattern(pattern));
  }
}

/** A broker would run the request handler. Whether one replica should do so, or all of them, cannot be known. */
export function requestOnlyError(pattern: string): GwyhArgumentError {
  const fix = 'its only handler is a @MessagePattern(), which emit() does not reach.';
  return new GwyhArgumentError('pattern', pattern, `${fix} Use send(), or declare the handler with @EventPattern().`);
}
