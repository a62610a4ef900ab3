/** A Nest application in a process of its own, whose handler blocks the event loop. */
import { Controller } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { createReplica, type ProcessSetup } from '../faults/transport.js';
import { serveQuestions } from '../processes.js';
import { PATTERN, WORK_MS } from './workload.js';

const setup = JSON.parse(process.argv[2]!) as ProcessSetup;
const cell = new Int32Array(new SharedArrayBuffer(4));

@Controller()
class RenderController {
  @MessagePattern(PATTERN)
  render(): string {
    // Unlike a busy loop, this lets each replica behave as if it had a core of its own.
    Atomics.wait(cell, 0, 0, WORK_MS);
    return setup.name;
  }
}

await createReplica(setup, RenderController);
serveQuestions('ready', () => undefined);
