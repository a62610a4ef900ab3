import { type Endpoint, formatEndpoint, type GwyhEngine } from '../../../engine/index.js';
import { isProvider } from './seed-provider.js';
import type { SeedResolver } from './seed-resolver.js';

/** An address may be listed this long before it should answer, ms. DNS lists pods that still start, or have just ended. */
export const SILENT_SEED_MS = 180_000;

interface Contact {
  readonly endpoint: Endpoint;
  readonly listedAt: number;
  readonly isOwnHost: boolean;
  state: 'unanswered' | 'reached' | 'self';
}

export interface SeedContactsHost {
  /** The live members, without tools. */
  instances(): readonly { readonly endpoint: Endpoint }[];
  isOwnHost(host: string): boolean;
  /** The port that the node has now. */
  port(): number;
}

/** Which of its seeds a node has ever reached, as of the last `update()`. Times are monotonic ms. */
export class SeedContacts {
  /** Whether this node has been among its seeds. A failing lookup does not change that. */
  isSeed = false;
  private contacts = new Map<string, Contact>();
  private hasReachedOtherHost = false;
  private hasReachedOwnHost = false;
  /** Whether there was a time when no seed was left to reach. */
  private wasComplete = false;

  constructor(
    private readonly seeds: GwyhEngine['seeds'],
    private readonly resolver: Pick<SeedResolver, 'current' | 'unresolved'>,
    private readonly host: SeedContactsHost,
  ) {}

  /** Whether some seed may be another node. */
  get hasOthers(): boolean {
    return this.hasUnanswered || this.inState('reached').length > 0;
  }

  /** Whether some seed may be another node, and has never answered. */
  get hasUnanswered(): boolean {
    return this.hasUnresolved || this.inState('unanswered').length > 0;
  }

  update(now: number): void {
    this.contacts = new Map(
      this.resolver.current.map(endpoint => {
        const name = formatEndpoint(endpoint);
        return [name, this.contacts.get(name) ?? this.newContact(endpoint, now)];
      }),
    );
    const candidates = new Set(this.seeds.candidates(now).map(formatEndpoint));
    for (const contact of this.inState('unanswered')) {
      const { endpoint, isOwnHost } = contact;
      const isKnownAsSelf = !candidates.has(formatEndpoint(endpoint)) && this.seeds.has(endpoint);
      if (isKnownAsSelf || (isOwnHost && endpoint.port === this.host.port())) contact.state = 'self';
      else if (this.seeds.lastAnswer(endpoint) !== undefined) this.reach(contact);
    }
    const hosts = new Set(this.inState('unanswered').map(({ endpoint }) => endpoint.address));
    for (const { endpoint } of this.host.instances()) if (hosts.has(endpoint.address)) this.memberSeen(endpoint);
    this.isSeed ||= this.inState('self').length > 0;
    this.wasComplete ||= !this.hasUnanswered;
  }

  /** Any instance on another host stands for that host's seeds. */
  memberSeen({ address, port }: Endpoint): void {
    for (const contact of this.contacts.values()) {
      if (contact.state !== 'unanswered' || contact.endpoint.address !== address) continue;
      if (!contact.isOwnHost || contact.endpoint.port === port) this.reach(contact);
    }
  }

  /** Whether the node has other seeds, and has reached none. A sibling worker does not stand for another host. */
  hasReachedNone(now: number): boolean {
    if (this.hasReachedOtherHost) return false;
    const awaited = this.inState('unanswered').filter(({ isOwnHost }) => !isOwnHost || !this.hasReachedOwnHost);
    // In a deploy, DNS lists the successor of a lone instance before it runs.
    if (this.wasComplete) return awaited.some(({ listedAt }) => now - listedAt >= SILENT_SEED_MS);
    return awaited.length > 0 || this.hasUnresolved;
  }

  /** The seeds on other hosts that should have answered by now. */
  silent(now: number): Endpoint[] {
    return this.inState('unanswered')
      .filter(({ isOwnHost, listedAt }) => !isOwnHost && now - listedAt >= SILENT_SEED_MS)
      .map(({ endpoint }) => endpoint)
      .filter(endpoint => this.seeds.wasDialled(endpoint));
  }

  private get hasUnresolved(): boolean {
    const { resolver, host } = this;
    return resolver.unresolved.some(
      seed => isProvider(seed) || seed.port !== host.port() || !host.isOwnHost(seed.host),
    );
  }

  private newContact(endpoint: Endpoint, listedAt: number): Contact {
    return { endpoint, listedAt, isOwnHost: this.host.isOwnHost(endpoint.address), state: 'unanswered' };
  }

  private reach(contact: Contact): void {
    contact.state = 'reached';
    if (contact.isOwnHost) this.hasReachedOwnHost = true;
    else this.hasReachedOtherHost = true;
  }

  private inState(state: Contact['state']): Contact[] {
    return [...this.contacts.values()].filter(contact => contact.state === state);
  }
}
