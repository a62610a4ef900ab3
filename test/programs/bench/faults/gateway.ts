/** A Nest application in a process of its own, which sends requests at a fixed rate and records how each ends. */
import { Inject, Injectable } from '@nestjs/common';
import { lastValueFrom, timeout } from 'rxjs';
import type { GwyhClientProxy, GwyhSendOptions } from '../../../../lib/index.js';
import { pause, serveQuestions, until } from '../processes.js';
import { OpenLoop } from './open-loop.js';
import { CLIENT, createGateway, type ProcessSetup } from './transport.js';
import { type Job, type JobResult, PATTERN, REPLICAS, REQUESTS_PER_SECOND, TIMEOUT_MS } from './workload.js';

export type GatewayCommand =
  | { readonly type: 'warmUp' }
  | { readonly type: 'start'; readonly timeoutMs: number }
  | { readonly type: 'finish'; readonly total: number };

const WARM_UP = { requests: 200, atOnce: 10, timeoutMs: 60_000 };

@Injectable()
class JobsService {
  constructor(@Inject(CLIENT) private readonly client: Pick<GwyhClientProxy, 'send'>) {}

  async run(job: Job, timeoutMs: number, options?: GwyhSendOptions): Promise<JobResult> {
    const result = await lastValueFrom(this.client.send<JobResult>(PATTERN, job, options).pipe(timeout(timeoutMs)));
    if (result.id !== job.id) throw new Error(`Request ${job.id} got the reply to ${result.id}.`);
    return result;
  }
}

const setup = JSON.parse(process.argv[2]!) as ProcessSetup;
const options = setup.contender === 'idempotent' ? { idempotent: true } : undefined;
const jobs = (await createGateway(setup, JobsService)).get(JobsService);
let load: OpenLoop;

/** A fault in a replica that gets no requests would cost nothing, so every replica must have answered. */
async function warmUp(): Promise<void> {
  const repliers: string[] = [];
  const send = () =>
    jobs.run({}, TIMEOUT_MS).then(
      ({ replica }) => repliers.push(replica),
      () => pause(100),
    );
  const isWarm = async () => {
    await Promise.all(Array.from({ length: WARM_UP.atOnce }, send));
    return repliers.length >= WARM_UP.requests && new Set(repliers).size === REPLICAS;
  };
  await until(isWarm, WARM_UP.timeoutMs, `replies from ${REPLICAS} replicas on ${setup.contender}`);
}

serveQuestions<GatewayCommand>('ready', command => {
  switch (command.type) {
    case 'warmUp':
      return warmUp();
    case 'start':
      load = new OpenLoop(REQUESTS_PER_SECOND, id => jobs.run({ id }, command.timeoutMs, options));
      return undefined;
    case 'finish':
      return load.finish(command.total);
  }
});
