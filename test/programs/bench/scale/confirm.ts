import type { Confirmation } from './result.js';
import { cpuMs, type Simulated, Simulation } from './simulation.js';

const LINKED = 4;

/**
 * A sender among whole instances, with most of which it has no session. Only four have links and a member list, so that
 * thousands are cheap. The others answer handshakes and requests.
 */
export async function startAudience(size: number) {
  const simulation = new Simulation(1);
  const linked = Array.from({ length: LINKED }, () => simulation.start());
  await simulation.pass(10_000);
  const others = Array.from({ length: size - LINKED }, () => simulation.start({ peers: [] }));
  await simulation.pass(0);
  for (const each of [...linked, ...others]) freezeOverlay(each);
  const records = others.map(({ parts, address }) => ({
    ...parts.engine.coordinator.membership.self.record,
    endpoint: { address, port: 6969 },
  }));
  for (const each of linked) each.command(() => each.parts.engine.introduce(simulation.network.now(), records));
  await simulation.pass(15_000);
  return { simulation, sender: linked.at(-1)!, others };
}

export async function measureConfirmation(size: number): Promise<Confirmation> {
  const { simulation, sender } = await startAudience(size);
  const { network } = simulation;
  const startedAt = network.now();
  let waitMs: number | undefined;
  sender.meter = cpuMs;
  sender.run(() => {
    sender.instance.cache.invalidate('user:1', { confirm: true }).then(
      () => (waitMs = network.now() - startedAt),
      () => (waitMs = Infinity),
    );
  });
  await simulation.until(() => waitMs !== undefined, 'the confirmations');
  return { isConfirmed: waitMs! < Infinity, waitMs: waitMs!, cpuMs: sender.cost };
}

const skip = (): void => undefined;

function freezeOverlay({ parts }: Simulated): void {
  const { feeds, membership } = parts.engine.coordinator;
  feeds.select = skip;
  feeds.exploration.probe = skip;
  membership.antiEntropy.begin = skip;
  membership.isolation.linksChanged = skip;
  parts.messaging.directory.announce = skip;
}
