import type { Cache } from 'cache-manager';
import { type SessionData, Store } from 'express-session';

/** For a session whose cookie ends with the browser. */
const DEFAULT_TTL_MS = 86_400_000;

type Callback<Result = void> = (error: unknown, result?: Result) => void;

/** Keeps the sessions of express-session in CacheModule. It has no touch(), which could undo a concurrent logout. */
export class CacheSessionStore extends Store {
  constructor(private readonly cache: Cache) {
    super();
  }

  override get(id: string, done: Callback<SessionData | null>): void {
    this.cache.get<string>(`session:${id}`).then(json => done(null, json ? JSON.parse(json) : null), done);
  }

  override set(id: string, data: SessionData, done: Callback = () => {}): void {
    // A session refers to its request, which its JSON leaves out.
    this.cache
      .set(`session:${id}`, JSON.stringify(data), data.cookie.maxAge ?? DEFAULT_TTL_MS)
      .then(() => done(null), done);
  }

  override destroy(id: string, done: Callback = () => {}): void {
    this.cache.del(`session:${id}`).then(() => done(null), done);
  }
}
