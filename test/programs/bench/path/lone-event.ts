/** Two Nest applications in one process, on real sockets. One emits a rare event, and the other handles it. */
import 'reflect-metadata';
import { Session } from 'node:inspector';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import type * as Library from '../../../../lib/index.js';
import { pause, serveQuestions, until } from '../processes.js';
import { type FileCoverage, summarize } from './coverage.js';

const LIBRARY = new URL(process.env.BENCH_LIBRARY ?? '../../../../lib/index.js', import.meta.url);

/** Longer than any gathering of events, and than a handler's batch. */
const QUIET_MS = 80;

/** `returned`: until `emit()` has returned. `handled`: until the other application's handler runs. */
export type Stretch = 'returned' | 'handled';

const session = new Session();
session.connect();
session.post('Profiler.enable');
// V8 counts only the blocks of code that it compiles after this.
session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });

// The clock stands still while the coverage is read. The nodes would otherwise take the way of a stalled process.
const realNow = performance.now.bind(performance);
let hiddenMs = 0;
performance.now = () => realNow() - hiddenMs;

/** What has run since the last call. The session answers synchronously. */
function takeCoverage(): FileCoverage[] {
  const startedAt = realNow();
  let files: FileCoverage[] = [];
  session.post('Profiler.takePreciseCoverage', (_error, { result }) => {
    files = summarize(result, new URL('.', LIBRARY));
  });
  hiddenMs += realNow() - startedAt;
  return files;
}

let onHandled = (): void => undefined;

@Controller()
class ListenerController {
  @EventPattern('cache.invalidate')
  drop(): void {
    onHandled();
  }
}

@Module({})
class AppModule {}

const { GwyhClientProxy, GwyhModule, GwyhNode } = (await import(LIBRARY.href)) as typeof Library;

function start(peers: string[], controllers: (typeof ListenerController)[]) {
  const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers })];
  return NestFactory.createApplicationContext({ module: AppModule, imports, controllers }, { logger: ['error'] });
}

const listener = (await start([], [ListenerController])).get(GwyhNode);
const emitter = await start([`127.0.0.1:${listener.address.port}`], []);
const client = emitter.get(GwyhClientProxy);
await until(() => listener.members().length === 1, 10_000, 'the join');

async function follow(stretch: Stretch): Promise<FileCoverage[]> {
  await pause(QUIET_MS);
  const { promise, resolve } = Promise.withResolvers<FileCoverage[]>();
  onHandled = () => stretch === 'handled' && resolve(takeCoverage());
  takeCoverage();
  client.emit('cache.invalidate', { key: 'product:1' });
  if (stretch === 'returned') resolve(takeCoverage());
  return promise;
}

serveQuestions(null, ({ stretch }: { stretch: Stretch }) => follow(stretch));
