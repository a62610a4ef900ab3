/** A Nest application in a process of its own, which sends a peak of requests and then the usual load. */
import { Inject, Injectable } from '@nestjs/common';
import type { ClientProxy } from '@nestjs/microservices';
import { lastValueFrom, timeout } from 'rxjs';
import { CLIENT, createGateway, type ProcessSetup } from '../faults/transport.js';
import { pause, serveQuestions, until } from '../processes.js';
import type { Outcome } from './result.js';
import { answersPerSecond, isNormalFrom, type Request } from './timeline.js';
import { CAPACITY, MAX_RECOVERY_SECONDS, NORMAL, PATTERN, REPLICAS, TIMEOUT_MS, USUAL_LOAD } from './workload.js';

export type GatewayCommand =
  | { readonly type: 'warmUp' }
  | { readonly type: 'peak'; readonly load: number; readonly seconds: number };

const WARM_UP = { requests: 100, atOnce: 10, timeoutMs: 60_000 };

@Injectable()
class RenderService {
  constructor(@Inject(CLIENT) private readonly client: ClientProxy) {}

  /** Resolves with the name of the replica. */
  render(): Promise<string> {
    return lastValueFrom(this.client.send<string>(PATTERN, {}).pipe(timeout(TIMEOUT_MS)));
  }
}

const setup = JSON.parse(process.argv[2]!) as ProcessSetup;
const service = (await createGateway(setup, RenderService)).get(RenderService);

/** The capacity counts on every replica, so each must have answered. */
async function warmUp(): Promise<void> {
  const repliers: string[] = [];
  const send = () =>
    service.render().then(
      name => repliers.push(name),
      () => pause(100),
    );
  const isWarm = async () => {
    await Promise.all(Array.from({ length: WARM_UP.atOnce }, send));
    return repliers.length >= WARM_UP.requests && new Set(repliers).size === REPLICAS;
  };
  await until(isWarm, WARM_UP.timeoutMs, `replies from ${REPLICAS} replicas on ${setup.contender}`);
}

async function measurePeak(load: number, peakMs: number): Promise<Outcome> {
  const requests: Request[] = [];
  const startedAt = performance.now();
  const elapsedMs = () => performance.now() - startedAt;
  let dueMs = 0;

  /** Sends at a fixed rate, whether or not earlier requests have been answered. */
  async function sendUntil(endMs: number, perSecond: number): Promise<void> {
    for (; dueMs < endMs; dueMs += 1_000 / perSecond) {
      while (elapsedMs() < dueMs) await pause(dueMs - elapsedMs());
      const request = { dueMs, latencyMs: Infinity };
      requests.push(request);
      service.render().then(
        () => (request.latencyMs = elapsedMs() - request.dueMs),
        () => undefined,
      );
    }
  }

  async function awaitRecovery(): Promise<number | undefined> {
    for (let seconds = 0; seconds <= MAX_RECOVERY_SECONDS; seconds++) {
      const fromMs = peakMs + 1_000 * seconds;
      await sendUntil(fromMs + 1_000 * NORMAL.seconds + NORMAL.ms, USUAL_LOAD * CAPACITY);
      if (isNormalFrom(requests, fromMs)) return seconds;
    }
    return undefined;
  }

  await sendUntil(peakMs, load * CAPACITY);
  const recoverySeconds = await awaitRecovery();
  return { answersPerSecond: answersPerSecond(requests, peakMs), recoverySeconds };
}

serveQuestions<GatewayCommand>('ready', command =>
  command.type === 'warmUp' ? warmUp() : measurePeak(command.load, 1_000 * command.seconds),
);
