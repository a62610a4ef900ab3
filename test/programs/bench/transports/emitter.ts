/** Emits on command, in a process of its own. */
import { serveQuestions } from '../processes.js';
import { type EmitQuestion, emitRun } from './emit-run.js';
import type { BareTransport, TransportName, WorkerSetup } from './transport.js';

/** `reaches` asks whether so many listeners are connected. */
export type EmitterQuestion = EmitQuestion | { kind: 'reaches'; listeners: number };

const setup = JSON.parse(process.argv[2]!) as WorkerSetup;
const emitter = setup.hasNest
  ? await (await import('./applications.js')).createEmitter(setup.transport as TransportName, setup)
  : await (await import('../bare/clients.js')).createEmitter(setup.transport as BareTransport, setup);

serveQuestions<EmitterQuestion>({ port: emitter.port }, question =>
  question.kind === 'reaches' ? emitter.reaches(question.listeners) : emitRun(emitter, question),
);
