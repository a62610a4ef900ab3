/** A Nest application in a process of its own, which serves requests and misbehaves on command. */
import { Controller } from '@nestjs/common';
import { MessagePattern, Payload } from '@nestjs/microservices';
import { pause, serveQuestions } from '../processes.js';
import { openRunRecorder } from './run-log.js';
import { createReplica, type ProcessSetup } from './transport.js';
import { type Job, type JobResult, PATTERN, WORK_MS } from './workload.js';

export type ReplicaCommand =
  | { readonly type: 'start'; readonly hasShutdownHooks: boolean; readonly runLog: string }
  | { readonly type: 'hang' }
  | { readonly type: 'slowDown'; readonly minMs: number; readonly maxMs: number }
  | { readonly type: 'blockOnce'; readonly ms: number };

const setup = JSON.parse(process.argv[2]!) as ProcessSetup;
const healthyWork = () => pause(WORK_MS);
let work = healthyWork;
let recordRun: (id: number) => void;

@Controller()
class JobsController {
  @MessagePattern(PATTERN)
  async run(@Payload() { id }: Job): Promise<JobResult> {
    if (id !== undefined) recordRun(id);
    await work();
    return { id, replica: setup.name };
  }
}

serveQuestions<ReplicaCommand>('loaded', async command => {
  switch (command.type) {
    case 'start': {
      recordRun = openRunRecorder(command.runLog);
      const app = await createReplica(setup, JobsController);
      if (command.hasShutdownHooks) app.enableShutdownHooks();
      break;
    }
    case 'hang':
      work = () => new Promise(() => undefined);
      break;
    case 'slowDown':
      work = () => pause(command.minMs + Math.random() * (command.maxMs - command.minMs));
      break;
    case 'blockOnce':
      work = async () => {
        work = healthyWork;
        // Unlike a busy loop, this takes no core from the clusters that run beside this one.
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, command.ms);
      };
  }
});
