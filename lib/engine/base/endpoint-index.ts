import type { Endpoint } from './endpoint.js';

/** Finds members or peers by their endpoint. Delete an item before its endpoint changes, and add it again afterwards. */
export class EndpointIndex<T extends { readonly endpoint: Endpoint }> {
  private readonly byAddress = new Map<string, readonly T[]>();

  /** Without a port, returns all items on the host. */
  at(address: string, port?: number): readonly T[] {
    const items = this.byAddress.get(address) ?? [];
    return port === undefined ? items : items.filter(({ endpoint }) => endpoint.port === port);
  }

  add(item: T): void {
    const { address } = item.endpoint;
    this.byAddress.set(address, this.at(address).concat(item));
  }

  delete(item: T): void {
    const { address } = item.endpoint;
    const others = this.at(address).filter(other => other !== item);
    if (others.length > 0) this.byAddress.set(address, others);
    else this.byAddress.delete(address);
  }
}
