import type { NodeStatus } from '../../runtime/index.js';
import { fail, type Finding, list, ok, warn } from './finding.js';

/** Each trial takes a node, and a member admits eight. */
const MAX_SEED_TRIALS = 8;

/** @param warnings what the doctor's own node logged. */
export function checkSeeds({ seeds }: NodeStatus, warnings: readonly string[]): Finding[] {
  const findings = warnings.map(message => warn(message.includes('"peers"') ? 'dns' : 'local', message));
  if (seeds.length > 0) return [...findings, ok('dns', `Seeds: ${list(seeds)}.`)];
  const fix = [
    'Check the names in GWYH_PEERS or --peers, and that the DNS server of this host answers.',
    'On Kubernetes, use a headless service with publishNotReadyAddresses: true.',
  ];
  return [...findings, fail('dns', 'No seed resolved to an address.', fix)];
}

export function checkHandshake(
  { isReady, metrics, keyFingerprints, clock, seeds }: NodeStatus,
  cluster: string,
): Finding {
  const check = 'handshake';
  const key = keyFingerprints.length > 0 ? `key fingerprint ${keyFingerprints[0]}` : 'no key';
  const identity = `cluster "${cluster}" with ${key}`;
  if (isReady) return ok(check, `Joined ${identity}.`);
  if (metrics.members > 0) {
    const fix = ['Raise --timeout, and close other commands and dashboards: a member admits only eight.'];
    return fail(check, `Reached ${identity}, but no member accepted a link.`, fix);
  }
  if (keyFingerprints.length === 0 && !seeds.some(seed => /^(127\.|\[::1\])/.test(seed))) {
    const fix = ['Set GWYH_KEYS or GWYH_KEYS_FILE. The command cannot read keys that the application sets in code.'];
    return fail(check, 'No key is set, so only seeds on loopback can be reached.', fix);
  }
  if (metrics.datagramsReceived > 0) {
    const fix = ['Check for packet loss, an MTU below 1280, and a load balancer or NAT in front of the seeds.'];
    return fail(check, 'Datagrams arrived, but no handshake completed.', fix);
  }
  const causes = [
    `Wrong key or cluster name: this command uses ${identity}. Compare it with the line "Listening on" in a seed's log, and set GWYH_KEYS and GWYH_CLUSTER.`,
    'Firewall: allow UDP in both directions, and between all instances.',
    `Clock skew above "timeLockMs": the time here is ${new Date(clock).toISOString()}. The seed then logs "The clock of". Synchronize the clocks.`,
    'Nothing listens there: check that a seed is running, and the port in GWYH_PEERS.',
    'To rule out firewall and clock, run this command on the host of a seed.',
  ];
  if (metrics.sendErrors > 0) {
    const datagrams = `${metrics.sendErrors} ${metrics.sendErrors === 1 ? 'datagram' : 'datagrams'}`;
    const fix = ["Check this host's firewall and routes first. The warning above has the system's error.", ...causes];
    return fail(check, `No seed answered, and this host could not send ${datagrams}.`, fix);
  }
  return fail(
    check,
    'No seed answered. Nodes ignore what they cannot authenticate, so these causes look alike:',
    causes,
  );
}

/** Only `seeds` reveal an instance with a wrong key. None is a member's known address, but each may be another one. */
export async function checkOtherSeeds(
  seeds: readonly string[],
  answers: (seed: string) => Promise<boolean>,
): Promise<Finding[]> {
  const answered = await Promise.all(seeds.slice(0, MAX_SEED_TRIALS).map(seed => answers(seed)));
  const silent = seeds.filter((_, i) => answered[i] === false);
  if (silent.length === 0) return [];
  const untried = seeds.length - MAX_SEED_TRIALS;
  const message = `Seeds that do not answer: ${list(silent)}.${untried > 0 ? ` ${untried} more were not tried.` : ''}`;
  const fix = [
    'If an instance runs there, it may be outside the cluster. Run this command in its shell.',
    'A wrong key or cluster name, a firewall, clock skew and a stopped instance look alike.',
  ];
  return [warn('handshake', message, fix)];
}
