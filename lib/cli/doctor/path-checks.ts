import type { GwyhInspector } from '../../runtime/index.js';
import { mapConcurrently, type MemberReport } from '../survey.js';
import { type Finding, list } from './finding.js';

/** All paths of up to 20 members. Larger clusters are sampled. */
const MAX_MEMBER_PATHS = 380;

/** @param left the members that have left, which grows during the check. */
export async function checkPaths(
  inspector: GwyhInspector,
  selfId: string,
  reports: readonly MemberReport[],
  left: ReadonlySet<string>,
): Promise<Finding[]> {
  const self = { id: selfId, address: 'this host' };
  const members = reports.map(({ member }) => member);
  const perMember = Math.min(members.length - 1, Math.ceil(MAX_MEMBER_PATHS / members.length));
  const stride = Math.floor((members.length - 1) / perMember);
  const pairs = reports.flatMap(({ member, status }, i) => {
    const targets = Array.from({ length: perMember }, (_, k) => members[(i + (k + 1) * stride) % members.length]);
    return [[self, member], ...(status ? [self, ...targets] : []).map(target => [member, target])];
  });
  const results = await mapConcurrently(pairs, async ([from, to]) => ({
    ends: [from.id, to.id],
    name: `${from.address} -> ${to.address}`,
    state: await inspector.checkPath(from.id, to.id).catch(() => 'untested'),
  }));
  const paths = results.filter(({ ends }) => !ends.some(id => left.has(id)));
  const [ok, narrow, unreachable, untested] = ['ok', 'narrow', 'unreachable', 'untested'].map(state =>
    paths.filter(path => path.state === state).map(({ name }) => name),
  );
  const findings: Finding[] = [];
  if (unreachable.length > 0) {
    findings.push({
      check: 'reachability',
      level: 'fail',
      message: `No answer on ${unreachable.length} of ${paths.length} paths: ${list(unreachable)}.`,
      fix: [
        'Allow UDP between these addresses in both directions. A firewall that blocks one direction fails both.',
        'A stalled process, a wrong "advertise" address, a missing key and clock skew look alike.',
      ],
    });
  } else {
    const count = members.filter(({ id }) => !left.has(id)).length;
    const message = `Members that answer: ${count}, on all ${paths.length - untested.length} tested paths.`;
    findings.push({ check: 'reachability', level: 'ok', message });
  }
  if (untested.length > 0) {
    const fix = ['A member stopped answering during the check. Run it again.'];
    findings.push({ check: 'reachability', level: 'warn', message: `Could not test ${list(untested)}.`, fix });
  }
  if (narrow.length > 0) {
    findings.push({
      check: 'datagrams',
      level: 'fail',
      message: `Small datagrams pass, but those of 1,200 bytes do not: ${list(narrow)}.`,
      fix: ['Raise the MTU of the network or tunnel to 1280 or more.'],
    });
  } else if (ok.length > 0) {
    findings.push({ check: 'datagrams', level: 'ok', message: `Full datagrams pass on ${ok.length} paths.` });
  }
  return findings;
}
