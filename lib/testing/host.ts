import { type Endpoint, formatEndpoint, put } from '../engine/index.js';
import type { DatagramListener } from '../runtime/index.js';

/** An endpoint of the virtual network and its listener. */
export class Host {
  listener: DatagramListener | undefined;
  /** The new source of this host's datagrams after a move. */
  movedTo: Host | undefined;
  /** Destinations to which this host's datagrams are dropped. */
  blocked: Set<Host> | undefined;

  constructor(
    readonly endpoint: Endpoint,
    readonly number: number,
  ) {}
}

/** All endpoints that were ever named, listened to or sent to. */
export class Hosts {
  private readonly byText = new Map<string, Host>();
  /** Engines reuse endpoint objects, so a lookup by identity avoids formatting a key. */
  private readonly byObject = new WeakMap<Endpoint, Host>();

  of(endpoint: Endpoint): Host {
    const known = this.byObject.get(endpoint);
    if (known !== undefined) return known;
    const text = formatEndpoint(endpoint);
    const host = this.byText.get(text) ?? put(this.byText, text, new Host(endpoint, this.byText.size));
    this.byObject.set(endpoint, host);
    return host;
  }

  all(): IterableIterator<Host> {
    return this.byText.values();
  }
}
