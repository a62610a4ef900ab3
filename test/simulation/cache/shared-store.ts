/** A store such as Redis in virtual time. The calls of one connection reach it in order, each after a delay. */
export class SharedStore {
  private readonly rows = new Map();

  constructor(
    private readonly network,
    private readonly delayMs: (node) => number,
    private readonly accepts = (_key, _data) => true,
  ) {}

  /** A Keyv adapter. Its replies wait while the node's process is stalled. */
  connect(node) {
    const { network, rows } = this;
    let arrivesAt = 0;
    const call = run =>
      new Promise(resolve => {
        arrivesAt = Math.max(arrivesAt + 0.001, network.now() + this.delayMs(node));
        network.schedule(arrivesAt, () => {
          const result = run();
          node.clock.schedule(network.now(), () => resolve(result));
        });
      });
    return {
      capabilities: { expires: true },
      deleteMany: keys => call(() => keys.map(key => rows.delete(key))),
      get: key => call(() => rows.get(key)),
      set: (key, data) => call(() => void (this.accepts(key, data) && rows.set(key, data))),
      delete: key => call(() => rows.delete(key)),
      clear: () => call(() => rows.clear()),
    };
  }
}
