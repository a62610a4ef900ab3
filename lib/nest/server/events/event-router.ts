import type { Patterns } from '../../../runtime/directory/interest.js';
import { compilePattern } from '../../../runtime/messaging/wildcards.js';
import type { EventRoute } from './event-route.js';

/** Limits on the cache of wildcard matches, whose keys come from other nodes: entries, and characters of each. */
const MAX_CACHED = 1_024;
const MAX_CACHED_LENGTH = 256;

interface Registration {
  readonly route: EventRoute;
  /** Identifies the decorated method. */
  readonly method: object;
  /** Distinguishes controllers that inherit the same method. */
  readonly occurrence: number;
}

/** Finds the handlers of an event. */
export class EventRouter {
  private readonly registered = new Map<string, Registration[]>();
  private readonly wildcards = new Map<string, (name: string) => boolean>();
  /** For each registered pattern, its own routes and then those of matching wildcards. Filled on first use. */
  private readonly exact = new Map<string, EventRoute[]>();
  private readonly cached = new Map<string, EventRoute[]>();

  get patterns(): string[] {
    return [...this.registered.keys()];
  }

  get interest(): Patterns {
    return { names: this.patterns.filter(name => !this.wildcards.has(name)), wildcards: [...this.wildcards.keys()] };
  }

  /** The first route that was added with exactly this pattern. */
  first(pattern: string): EventRoute | undefined {
    return this.registered.get(pattern)?.[0]!.route;
  }

  add(pattern: string, isWildcard: boolean, route: EventRoute, method: object): void {
    const others = this.registered.get(pattern) ?? [];
    const occurrence = others.filter(other => other.method === method).length;
    this.registered.set(pattern, [...others, { route, method, occurrence }]);
    if (isWildcard) this.wildcards.set(pattern, compilePattern(pattern));
    this.exact.clear();
    this.cached.clear();
  }

  /** One route per matching handler, or undefined if there is none. */
  find(name: string): EventRoute[] | undefined {
    return this.exact.get(name) ?? this.resolve(name);
  }

  private resolve(name: string): EventRoute[] | undefined {
    const isRegistered = this.registered.has(name);
    if (!isRegistered && this.wildcards.size === 0) return undefined;
    let routes = this.cached.get(name);
    if (routes === undefined) {
      routes = this.match(name);
      if (this.cached.size >= MAX_CACHED) this.cached.clear();
      if (isRegistered) this.exact.set(name, routes);
      else if (name.length <= MAX_CACHED_LENGTH) this.cached.set(name, routes);
    }
    return routes.length > 0 ? routes : undefined;
  }

  private match(name: string): EventRoute[] {
    const found = [...(this.registered.get(name) ?? [])];
    for (const [pattern, matches] of this.wildcards) {
      if (!matches(name)) continue;
      for (const next of this.registered.get(pattern)!) {
        if (!found.some(each => each.method === next.method && each.occurrence === next.occurrence)) found.push(next);
      }
    }
    return found.map(each => each.route);
  }
}
