// Restarts a shop and its two workers with 20 jobs open. Uses only the public API, so that any release can run it.
import 'reflect-metadata';
import { Controller, Injectable } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';

export const JOBS = 20;

/** The instances of one step stop together. */
const ORDERS = {
  'only the emitter stops': shop => [[shop]],
  'the emitter stops first': (shop, workers) => [[shop], workers],
  'the emitter stops between the workers': (shop, [first, second]) => [[first], [shop], [second]],
  'the emitter stops last': (shop, workers) => [workers, [shop]],
  'all stop together': (shop, workers) => [[shop, ...workers]],
};

export const ROWS = Object.keys(ORDERS).flatMap(order =>
  ['shop', 'worker', 'nobody'].flatMap(storer =>
    [true, false].map(hasKeys => {
      const name = `${order}, ${storer} stores, ${hasKeys ? 'keys' : 'no keys'}`;
      return { name, order, storer, hasKeys };
    }),
  ),
);

export const COLUMNS = [5_000, 10_000, 30_000].flatMap(killMs => [100, 2_000, 5_000].map(jobMs => ({ killMs, jobMs })));

const LOSS_WARNING = /(\d+) events? (?:\(.*?\) )?(?:did not run|may not have run|may have been lost|will be lost)/;

const decorate = ({ prototype }, name, decorator) =>
  decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));

/** @param library the exports of the package and of its testing entry point. */
export async function runCell(library, { order, storer, hasKeys }, { killMs, jobMs }) {
  const network = new library.VirtualNetwork({ seed: 1, conditions: { latencyMs: 0.3 } });
  const sleep = ms => new Promise(resolve => network.schedule(network.now() + ms, resolve));
  const instances = [];
  const ran = new Set();
  const stored = new Set();
  let loggedLosses = 0;

  async function start(service) {
    const instance = { host: `10.0.0.${instances.length + 1}`, isAlive: true };
    class Jobs {
      async run({ id }) {
        await sleep(jobMs);
        if (instance.isAlive) ran.add(id);
      }
    }
    class DeadLetters {
      store({ data }) {
        if (instance.isAlive) stored.add(data.id);
      }
    }
    decorate(Jobs, 'run', EventPattern('job', { queue: 'workers', ...(!hasKeys && { concurrency: 1 }) }));
    decorate(DeadLetters, 'store', library.OnGwyhUndelivered());
    Controller()(Jobs);
    Injectable()(DeadLetters);
    const warn = line => {
      if (instance.isAlive) loggedLosses += Number(LOSS_WARNING.exec(line)?.[1] ?? 0);
    };
    const options = {
      network,
      service,
      logger: { log() {}, warn, error: warn },
      keys: [`hex:${'a1234567'.repeat(8)}`],
      bind: `${instance.host}:6969`,
      peers: instances.filter(({ isAlive }) => isAlive).map(({ host }) => `${host}:6969`),
    };
    const root = {
      module: class Root {},
      imports: [library.GwyhModule.forRoot(options)],
      controllers: service === 'worker' ? [Jobs] : [],
      providers: service === storer ? [DeadLetters] : [],
    };
    instances.push(instance);
    instance.app = await network.until(
      NestFactory.createApplicationContext(root, { logger: false, abortOnError: false }),
    );
    return instance;
  }

  async function pass(ms, isDone = () => false) {
    for (let passed = 0; passed < ms && !isDone(); passed += 50) {
      network.advance(50);
      // A grace period also ends in real time. Its timer must get no turn, or a stall of the machine would shorten it.
      await new Promise(process.nextTick);
    }
  }

  async function stop(instance) {
    await Promise.race([instance.app.close(), sleep(killMs)]);
    instance.isAlive = false;
    network.partition(...instances.filter(({ isAlive }) => !isAlive).map(({ host }) => [host]));
  }

  const restoreTimers = replaceTimers(network);
  try {
    // A member that survives every stop.
    await start('bystander');
    const workers = [await start('worker'), await start('worker')];
    const shop = await start('shop');
    await pass(6_000);
    const client = shop.app.get(library.GwyhClientProxy);
    for (let id = 0; id < JOBS; id++)
      client.emit('job', hasKeys ? new library.GwyhRecordBuilder({ id }).setKey(id % 2).build() : { id });
    await pass(200);
    for (const step of ORDERS[order](shop, workers)) {
      for (const instance of step) void stop(instance);
      await pass(Infinity, () => step.every(({ isAlive }) => !isAlive));
    }
    const countLost = () => JOBS - new Set([...ran, ...stored]).size;
    if (countLost() > 0) {
      await pass(5_000);
      await start('worker');
      await start('shop');
      await pass(60_000, () => countLost() === 0);
    }
    const lost = countLost();
    // Dead letters are logged too.
    const logged = Math.min(lost, Math.max(0, loggedLosses - stored.size));
    return { ran: ran.size, stored: JOBS - ran.size - lost, logged, vanished: lost - logged };
  } finally {
    restoreTimers();
  }
}

/** Makes `gracePeriodMs` pass in virtual time. Returns a function that undoes it. */
function replaceTimers(network) {
  const real = { setTimeout, clearTimeout };
  const { now } = performance;
  globalThis.setTimeout = (run, ms = 0) => {
    const timer = { cancel: network.schedule(network.now() + ms, () => run()), unref: () => timer };
    return timer;
  };
  globalThis.clearTimeout = timer => timer?.cancel?.();
  performance.now = () => network.now();
  return () => {
    Object.assign(globalThis, real);
    performance.now = now;
  };
}
