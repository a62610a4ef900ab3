import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { Bottleneck } from '../../programs/simulator/compare/scenarios/bottleneck.js';
import { emitEvents } from '../../support/nodes/deployment.js';

/** Paths on which some hosts have a slow link. All their datagrams share it, in each direction. */
export class SlowLinks {
  private links = new Map<number, { up: Bottleneck; down: Bottleneck }>();
  private random: SeededRandom;

  constructor(
    seed: number,
    readonly bytesPerSecond: number,
    private conditions = {},
  ) {
    this.random = new SeededRandom(seed).fork();
  }

  limit({ network }, { endpoint }, bytesPerSecond = this.bytesPerSecond) {
    const create = () => new Bottleneck(bytesPerSecond, this.conditions.bufferMs ?? 100);
    this.links.set(network.numberOf(endpoint), { up: create(), down: create() });
  }

  /** Emits a multiple of the link's rate, like HTTP routes: no call waits for an earlier one. */
  async load(deployment, emitter, { ratio, ms, bytes = 4_000 }) {
    const { network } = deployment;
    const end = network.now() + ms;
    while (network.now() < end) {
      emitEvents(deployment, emitter, 1, bytes);
      await deployment.pass((1_000 * bytes) / (ratio * this.bytesPerSecond));
    }
  }

  arrival(from: number, to: number, bytes: number, now: number) {
    const { loss = 0, latencyMs = 10, jitterMs = 0 } = this.conditions;
    const sentAt = this.links.get(from)?.up.cross(bytes, now) ?? now;
    if (bytes > 1_472 || this.random.unit() < loss) return Infinity;
    return sentAt + latencyMs + jitterMs * this.random.unit();
  }

  received(host: number, bytes: number, now: number) {
    return this.links.get(host)?.down.cross(bytes, now) ?? now;
  }
}
