import type { Trial } from './trial.js';

/** Calls `send` at the scenario's rate, like HTTP routes: no call waits for an earlier one. */
export async function atSteadyRate({ cluster, scenario }: Trial, send: (index: number) => unknown): Promise<void> {
  const calls: unknown[] = [];
  for (let i = 0; i < scenario.events; i++) {
    calls.push(send(i));
    await cluster.sleep(scenario.intervalMs);
  }
  await Promise.all(calls);
}

export const LOADS = {
  /** Many instances send their first event, because a single one would be a matter of luck. */
  idle(trial: Trial): Promise<void> {
    const { kind } = trial.scenario;
    const others = kind === 'plain' || kind === 'cache' ? trial.listeners : trial.bystanders;
    const senders = [trial.emitter, ...others.toReversed()];
    return atSteadyRate(trial, i => senders[i]?.stoppedAt === Infinity && trial.send(senders[i]));
  },

  steady: (trial: Trial): Promise<void> => atSteadyRate(trial, () => trial.send()),

  async loop(trial: Trial): Promise<void> {
    for (let i = 0; i < trial.scenario.events; i++) await trial.send();
  },

  async burst(trial: Trial): Promise<void> {
    await Promise.all(Array.from({ length: trial.scenario.events }, () => trial.send()));
  },
};
