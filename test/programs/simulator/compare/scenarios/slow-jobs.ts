import { type INestApplicationContext, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { Cluster, Handler } from '../../nodes/cluster.js';
import { ANY } from '../../nodes/deliveries.js';
import type { LoadFigures } from './scenario.js';
import type { Trial } from './trial.js';

const PATTERN = 'invoice.render';
const WORKERS = 2;
const KEYS = 5;

/** An emitter closes while most of its jobs wait for their key. It stores dead letters, and the workers do not. */
export async function deployDuringSlowJobs({ cluster, scenario, workload }: Trial): Promise<LoadFigures> {
  const { GwyhClientProxy, GwyhRecordBuilder } = cluster.library;
  const finished = new Set<number>();
  const measured = workload.handler(PATTERN, 'documents', scenario.handlerMs);
  const handler: Handler = {
    ...measured,
    async handle(job, instance) {
      await measured.handle(job, instance);
      finished.add(job.id);
    },
  };
  for (let i = 0; i < WORKERS; i++) await cluster.start({ name: 'documents', handlers: [handler] });
  const shop = await startShop(cluster, id => workload.deliveries.recordFailure(id));
  await cluster.sleep(2_000);

  for (let i = 0; i < scenario.events; i++) {
    const record = new GwyhRecordBuilder({ id: workload.deliveries.expect([ANY]) });
    record.setKey(i % KEYS);
    shop.get(GwyhClientProxy).emit(PATTERN, record.build());
  }
  await cluster.sleep(200);
  await Promise.all([shop.close(), cluster.sleep(30_000)]);
  return { finishedJobs: finished.size };
}

/** A Nest application, because only the module takes dead letters. */
function startShop(cluster: Cluster, onDeadLetter: (id: number) => void): Promise<INestApplicationContext> {
  const { GwyhModule, OnGwyhUndelivered } = cluster.library;

  class DeadLetters {
    @OnGwyhUndelivered()
    store({ data }: { data: unknown }): void {
      onDeadLetter((data as { id: number }).id);
    }
  }

  const options = cluster.nodeOptions('shop', cluster.network.newAddress());

  @Module({ imports: [GwyhModule.forRoot(options)], providers: [DeadLetters] })
  class Shop {}

  return NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
}
