import { Test } from '@nestjs/testing';
import { vi } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { ModelDatabase } from './model-database.js';
import { Replicas } from './replicas.js';

const ROWS = 8;
const CLIENTS = 8;
const STEP_MS = 5;
const FAILURE = new Error('a planned failure');
const tagOf = row => `group:${row % 4}`;
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

async function createWrites(cache, { GwyhCache, GwyhInvalidates }) {
  class Writes {
    @GwyhInvalidates({ keys: row => [`0:${row}`] })
    byKey(_row, work) {
      return work();
    }

    @GwyhInvalidates({ tags: row => [tagOf(row)] })
    byTag(_row, work) {
      return work();
    }
  }
  const providers = [Writes, { provide: GwyhCache, useValue: cache }];
  return (await Test.createTestingModule({ providers }).compile()).get(Writes);
}

function ignorePlanned(error) {
  if (error !== FAILURE && error.name !== 'GwyhLoadTimeoutError') throw error;
}

/**
 * Clients of several instances read and write a model database through nested loads with random options, in and outside
 * transactions that nest, roll back and leave work behind. Returns what went wrong.
 */
export async function runTransactionsWorkload(seed, options = {}, replicas = new Replicas()) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const pause = () => sleep(pick([0, 0, 5, 20]));
  const database = new ModelDatabase(ROWS, pause);
  const { caches, network, nodes } = await replicas.start(node =>
    replicas.createCache(node, { logger: { warn() {} }, maxEntries: 20, ...options }),
  );
  const instances = [];
  for (const [index, cache] of caches.entries()) {
    const writes = await createWrites(cache, replicas.exportsOf(nodes[index]));
    // For each row, `oldestValid` is the last commit that this instance must know of.
    instances.push({ cache, writes, oldestValid: Array(ROWS).fill(0) });
  }
  const faults = [];

  /** Resolves with a list of entities. Depth 0 loads the row, and each further level reads two of the level below. */
  function find(cache, row, depth) {
    async function load() {
      if (random.unit() < 0.03) throw FAILURE;
      if (depth === 0) return [{ version: await database.select(row) }];
      const entities = [...(await find(cache, row, depth - 1)), ...(await find(cache, (row + 1) % ROWS, depth - 1))];
      await pause();
      return entities;
    }
    return cache.wrap(`${depth}:${row}`, load, {
      ttlMs: pick([30, 1_000, Infinity]),
      staleMs: pick([0, 100, Infinity]),
      ttlOf: pick([undefined, undefined, () => pick([0, 200, undefined])]),
      loadTimeoutMs: pick([40, Infinity, Infinity, Infinity]),
      sourceLagMs: pick([0, 0, 30]),
      copy: pick([undefined, entities => [...entities]]),
      tags: depth > 0 ? [] : pick([[tagOf(row)], () => [tagOf(row)]]),
    });
  }

  async function read(request, row = random.below(ROWS)) {
    const oldestValid = database.current ? request.validAtBegin : [...request.oldestValid];
    const entities = await find(request.cache, row, pick([0, 0, 1, 2]));
    for (const { version: copy, isModified } of entities) {
      const version = database.originalOf(copy);
      const own = database.current?.writes.get(version.row);
      if (isModified) faults.push("a writer's object");
      else if (own !== undefined && own !== version) faults.push("not the transaction's own write");
      else if (own === undefined && version.order === undefined) faults.push('an uncommitted row');
      else if (version.order < oldestValid[version.row]) faults.push('an old row');
    }
    return entities[0];
  }

  function write(request) {
    const row = random.below(ROWS);
    return request.writes[pick(['byKey', 'byTag'])](row, async () => {
      (await read(request, row)).isModified = true;
      const version = await database.update(row);
      request.written.push(version);
      if (database.originalOf((await read(request, row)).version).order < version.order)
        faults.push("not the method's own write");
    });
  }

  function transact(request) {
    async function work() {
      for (let count = random.below(3); count >= 0; count--) await act(request);
      if (random.unit() < 0.2) pause().then(() => find(request.cache, random.below(ROWS), 1).catch(ignorePlanned));
      if (random.unit() < 0.25) throw FAILURE;
    }
    const swallowsRollback = random.unit() < 0.3;
    return request.cache.transaction(() => database.transaction(work).catch(swallowsRollback && ignorePlanned));
  }

  const act = request => pick([read, read, read, read, read, write, transact, transact])(request).catch(ignorePlanned);

  let isOver = false;
  let runningClients = CLIENTS;
  async function runClient(instance) {
    for (;;) {
      const request = { ...instance, validAtBegin: [...instance.oldestValid], written: [] };
      await act(request);
      const announce = ({ oldestValid }) => {
        for (const { row, order = 0 } of request.written) oldestValid[row] = Math.max(oldestValid[row], order);
      };
      announce(instance);
      setTimeout(() => instances.forEach(announce), 3 * STEP_MS);
      await sleep(STEP_MS);
      if (isOver) return runningClients--;
    }
  }

  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  try {
    for (let i = 0; i < CLIENTS; i++)
      runClient(instances[i % instances.length]).catch(error => faults.push(String(error)));
    for (let step = 0; step < 3_000; step++) {
      isOver = step >= 2_000;
      network.advance(STEP_MS);
      await vi.advanceTimersByTimeAsync(STEP_MS);
    }
  } finally {
    vi.useRealTimers();
  }
  if (runningClients > 0) faults.push('a client hangs');
  return { faults, commits: database.commits, stats: caches[0].stats() };
}
