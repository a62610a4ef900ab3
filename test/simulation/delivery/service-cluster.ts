import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhModule, GwyhNode, OnGwyhUndelivered } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { handler, moduleOf } from '../../unit/nest/applications.js';

export const on = (pattern, extras, run) => handler(EventPattern(pattern, extras), run);

/** Resolves to `'done'` or to the error. */
export const outcomeOf = observable =>
  lastValueFrom(observable).then(
    () => 'done',
    error => error,
  );

/** Nest applications on a virtual network whose clock stands still between calls. */
export class ServiceCluster {
  readonly network;
  readonly instances = [];
  readonly warnings = [];

  constructor(options = {}) {
    this.network = new VirtualNetwork(options);
  }

  /** Does not wait for the join. */
  async start(service, controllers = [], { providers = [], imports = [], ...options } = {}) {
    const { network, instances } = this;
    const undelivered = [];
    class DeadLetters {
      @OnGwyhUndelivered()
      store(event) {
        undelivered.push(event);
      }
    }
    const address = network.newAddress();
    const peers = instances
      .filter(each => !each.isCut && each.node.isRunning)
      .slice(0, 2)
      .map(each => each.address);
    const logger = { log() {}, warn: line => this.warnings.push(line), error() {} };
    const keys = [`hex:${'0123456789abcdef'.repeat(4)}`];
    const root = GwyhModule.forRoot({
      service,
      network,
      bind: address,
      peers,
      keys,
      logger,
      requests: true,
      wildcards: true,
      ...options,
    });
    const module = moduleOf({ imports: [root, ...imports], controllers, providers: [DeadLetters, ...providers] });
    const app = await NestFactory.createApplicationContext(module, { logger: false, abortOnError: false });
    const instance = {
      app,
      service,
      address,
      undelivered,
      node: app.get(GwyhNode),
      client: app.get(GwyhClientProxy),
      isCut: false,
    };
    instances.push(instance);
    return instance;
  }

  cut(instance, isCut = true) {
    instance.isCut = isCut;
    this.network.partition(...this.instances.filter(each => each.isCut).map(each => [each.address]));
  }

  sleep(ms) {
    return new Promise(resolve => this.network.schedule(this.network.now() + ms, resolve));
  }

  /** Runs promise callbacks only between steps, which is much cheaper than `network.run()`. */
  async pass(ms, stepMs = 25) {
    for (; ms > 0; ms -= stepMs) {
      this.network.advance(stepMs);
      await new Promise(setImmediate);
    }
  }

  async until(promise) {
    const state = { isSettled: false };
    void Promise.allSettled([promise]).then(() => (state.isSettled = true));
    for (let ms = 0; !state.isSettled; ms += 25) {
      if (ms > 120_000) throw new Error('The promise has not settled.');
      await this.pass(25);
    }
    return promise;
  }
}
