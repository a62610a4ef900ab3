import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../cluster.mjs';
import { checkInvalidation, dropsAllEntries, INVALIDATIONS } from './cache.mjs';
import { checkSend, checkSendAll, echo, stream } from './requests.mjs';

const EXCHANGES = {
  small: echo('objects'),
  large: stream(1, 300_000),
  // Lasts long enough to be open when its server shuts down.
  stream: stream(5, 2_000, 'slowStream'),
};

/** Clearing everything would drop the entries of the other nodes' checks. */
const CONCURRENT_INVALIDATIONS = INVALIDATIONS.filter(invalidation => !dropsAllEntries(invalidation));
const nameOf = ({ kind, confirm }) => `invalidation of ${kind}${confirm ? ', confirmed' : ''}`;

const PAUSE_MS = 50;

/** Requests and cache invalidations from every node, while nodes come and go. None may fail. */
export class CallTraffic {
  #cluster;
  /** The nodes that take part, each with the promise of its current round. */
  #rounds = new Map();
  /** The number of checks by `kind from version to version`. */
  #counts = new Map();
  #failure;

  constructor(cluster) {
    this.#cluster = cluster;
  }

  /** Starts the traffic of these nodes, and waits until every kind has passed between the versions that are running. */
  async add(nodes) {
    // A member is listed before the patterns that it serves.
    for (const node of this.#cluster.running) {
      await eventually(() => checkSendAll(node, this.#cluster.running, EXCHANGES.small));
    }
    for (const node of nodes) this.#rounds.set(node, undefined);
    for (const node of nodes) void this.#run(node);

    // Each round has one kind of invalidation, so waiting for all kinds again would take long.
    const before = new Map([...this.#counts].filter(([key]) => !key.startsWith('invalidation')));
    const versions = [...new Set(this.#cluster.running.map(({ version }) => version))];
    const expected = [...Object.keys(EXCHANGES), 'sendAll', ...CONCURRENT_INVALIDATIONS.map(nameOf)].flatMap(kind =>
      versions.flatMap(from => versions.filter(to => to !== from).map(to => keyOf(kind, from, to))),
    );
    await eventually(() => {
      this.#throwIfFailed();
      assert.deepEqual(
        expected.filter(key => this.#counts.get(key) === before.get(key)),
        [],
        'traffic is missing',
      );
    });
  }

  /** Ends a node's own calls and the checks of its cache. The other nodes keep sending it requests. */
  async remove(node) {
    const open = [...this.#rounds.values()];
    this.#rounds.delete(node);
    await Promise.all(open);
    this.#throwIfFailed();
  }

  /** Resolves with the parts of a summary. */
  async stop() {
    await Promise.all([...this.#rounds.keys()].map(node => this.remove(node)));
    const total = isCounted => [...this.#counts].reduce((sum, [key, n]) => sum + (isCounted(key) ? n : 0), 0);
    const invalidations = total(key => key.startsWith('invalidation'));
    return [`${total(() => true) - invalidations} answers`, `${invalidations} dropped entries`];
  }

  async #run(node) {
    for (let number = 0; this.#rounds.has(node) && !this.#failure; number++) {
      const round = this.#runRound(node, number).catch(error => void (this.#failure ??= error));
      this.#rounds.set(node, round);
      await round;
      await delay(PAUSE_MS, undefined, { ref: false });
    }
  }

  async #runRound(node, number) {
    const cluster = this.#cluster;
    const others = [...this.#rounds.keys()].filter(other => other !== node);
    const count = (kind, targets) => {
      for (const { version } of targets) {
        const key = keyOf(kind, node.version, version);
        this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
      }
    };
    // Balancing need not ever choose another version, so every second round names the members in turn.
    const member = number % 2 === 0 ? others[(number / 2) % others.length].id : undefined;
    const pick = list => list[number % list.length];
    const invalidation = pick(CONCURRENT_INVALIDATIONS);
    await Promise.all([
      ...Object.entries(EXCHANGES).map(async ([kind, exchange]) => {
        count(kind, [await checkSend(cluster, node, exchange, { member })]);
      }),
      checkSendAll(node, others, pick(Object.values(EXCHANGES))).then(() => count('sendAll', others)),
      checkInvalidation(cluster, node, others, invalidation).then(() => count(nameOf(invalidation), others)),
    ]);
  }

  #throwIfFailed() {
    // Not the assertion itself, which eventually() would retry.
    if (this.#failure) throw new Error(`Background traffic failed: ${this.#failure.stack}`);
  }
}

const keyOf = (kind, from, to) => `${kind} from ${from} to ${to}`;
