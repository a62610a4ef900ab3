import { createHash } from 'node:crypto';
import { GwyhArgumentError, type GwyhNode, GwyhOptionsError } from '../index.js';
import { identityOf } from '../shared/index.js';

/** Keeps one user of a channel per node and key, for as long as the node exists. */
export class SharedByKey<T> {
  private readonly byNode = new WeakMap<object, Map<string, T>>();

  /** @param create gets a channel name for the key, which may itself be too long for one. */
  constructor(
    private readonly prefix: string,
    private readonly create: (node: GwyhNode, channelName: string, key: string) => T,
  ) {}

  /** Throws a GwyhOptionsError unless the node can use a channel. */
  get(node: GwyhNode, key: string): T {
    if (typeof node?.channel !== 'function') throw new GwyhArgumentError('node', node, 'pass a GwyhNode.');
    if (node.isObserver)
      throw new GwyhOptionsError('observer', true, 'an observer gets no broadcasts. Remove the option.');
    const byKey = this.byNode.getOrInsertComputed(identityOf(node), () => new Map());
    return byKey.getOrInsertComputed(key, () => {
      const digest = createHash('sha256').update(key).digest('base64url').slice(0, 12);
      return this.create(node, this.prefix + digest, key);
    });
  }
}
