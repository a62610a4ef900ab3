import 'reflect-metadata';
import { Controller } from '@nestjs/common';
import { Ctx, Payload, Server } from '@nestjs/microservices';
import { onTestFinished } from 'vitest';
import { createTestCluster } from '../../../lib/testing/index.js';

/** Nest 11.1.2 has no processing hooks. */
export const HAS_HOOKS = 'setOnProcessingStartHook' in Server.prototype;

export { moduleOf } from '../../support/module-of.js';

/** A controller with one handler, which receives the data and the context. */
export function handler(decorator: MethodDecorator, run: (data, context) => unknown) {
  @Controller()
  class Handler {
    @decorator
    handle(@Payload() data, @Ctx() context) {
      return run(data, context);
    }
  }
  return Handler;
}

/** A test cluster that closes with the test. */
export const startCluster: typeof createTestCluster = async (...args) => {
  const cluster = await createTestCluster(...args);
  onTestFinished(() => cluster.close());
  return cluster;
};
