import { GwyhArgumentError } from '../../base/errors.js';
import { NEST_NAMESPACE } from '../../base/reserved-names.js';
import { NO_BYTES } from '../../messaging/messages.js';
import type { MessagingParts } from '../messaging-parts.js';
import type { Catalog } from './profile.js';

/** Finds the `@MessagePattern()` that an event was probably meant for, without walking the members for each event. */
export class RequestPatterns {
  /** The distinct catalogs of the other members. Undefined until they are needed. */
  private catalogs: Catalog[] | undefined;

  constructor(private readonly parts: Pick<MessagingParts, 'directory' | 'engine' | 'messenger'>) {}

  /** Must be called when the state or the profile of a member has changed. */
  reset(): void {
    this.catalogs = undefined;
  }

  /** Whether a member, or this node, has a request handler with exactly this pattern. */
  has(pattern: string): boolean {
    const { directory, engine, messenger } = this.parts;
    this.catalogs ??= [...new Set(engine.members.map(({ id }) => directory.profileOf(id).catalog))];
    const own = directory.profileOf(messenger.self.id).catalog;
    return servesExactly(own, pattern) || this.catalogs.some(catalog => servesExactly(catalog, pattern));
  }
}

/** A wildcard does not count, because it also matches events that were never meant for it. */
export function servesExactly(catalog: Catalog, pattern: string): boolean {
  const fullName = `${NEST_NAMESPACE}\0${pattern}`;
  if (!catalog.serves({ namespace: NEST_NAMESPACE, name: pattern, fullName, prefix: NO_BYTES })) return false;
  return catalog.namesIn(NEST_NAMESPACE).some(each => each.fullName === fullName && !each.isPattern);
}

/** A broker would run the request handler. Whether one replica should do so, or all of them, cannot be known. */
export function requestOnlyError(pattern: string): GwyhArgumentError {
  const fix = 'its only handler is a @MessagePattern(), which emit() does not reach.';
  return new GwyhArgumentError('pattern', pattern, `${fix} Use send(), or declare the handler with @EventPattern().`);
}
