import type { GwyhInspector, MemberInfo } from '../../runtime/index.js';
import { mapConcurrently, type MemberReport } from '../survey.js';
import { fail, type Finding, labelOf, list, ok, warn } from './finding.js';

/** All paths of up to 20 members. Larger clusters are sampled. */
const MAX_MEMBER_PATHS = 380;

interface Path {
  readonly ends: readonly [from: string, to: string];
  readonly state: string;
}

/** Starts testing the paths from this node. `from()` starts those of a member, once it has shown that it answers. */
export class PathTests {
  private readonly running: Promise<Path[]>[] = [];

  constructor(
    private readonly inspector: GwyhInspector,
    private readonly selfId: string,
    private readonly members: readonly MemberInfo[],
  ) {
    this.running.push(mapConcurrently(members, ({ id }) => this.test(selfId, id)));
  }

  from(id: string): void {
    const { members } = this;
    const index = members.findIndex(member => member.id === id);
    const count = Math.min(members.length - 1, Math.ceil(MAX_MEMBER_PATHS / members.length));
    const stride = Math.floor((members.length - 1) / count);
    const targets = Array.from({ length: count }, (_, k) => members[(index + (k + 1) * stride) % members.length].id);
    this.running.push(Promise.all([this.selfId, ...targets].map(to => this.test(id, to))));
  }

  async results(): Promise<Path[]> {
    return (await Promise.all(this.running)).flat();
  }

  private async test(from: string, to: string): Promise<Path> {
    return { ends: [from, to], state: await this.inspector.checkPath(from, to).catch(() => 'untested') };
  }
}

/** @param reports of the members that are still there. Paths of the others are ignored. */
export function checkPaths(results: readonly Path[], selfId: string, reports: readonly MemberReport[]): Finding[] {
  const names = new Map([
    [selfId, 'this host'],
    ...reports.map(report => [report.member.id, labelOf(report)] as const),
  ]);
  const paths = results.filter(({ ends }) => ends.every(id => names.has(id)));
  const [passing, narrow, unreachable, untested] = ['ok', 'narrow', 'unreachable', 'untested'].map(state =>
    paths.filter(path => path.state === state).map(({ ends }) => ends.map(id => names.get(id)).join(' -> ')),
  );
  const findings: Finding[] = [];
  if (unreachable.length > 0) {
    const message = `No answer on ${unreachable.length} of ${paths.length} paths: ${list(unreachable)}.`;
    const fix = [
      'Allow UDP between these addresses in both directions. A firewall that blocks one direction fails both.',
      'A stalled process, a wrong "advertise" address, a missing key and clock skew look alike.',
    ];
    findings.push(fail('reachability', message, fix));
  } else {
    const message = `Members that answer: ${reports.length}, on all ${paths.length - untested.length} tested paths.`;
    findings.push(ok('reachability', message));
  }
  if (untested.length > 0) {
    const fix = ['A member stopped answering during the check. Run it again.'];
    findings.push(warn('reachability', `Could not test ${list(untested)}.`, fix));
  }
  if (narrow.length > 0) {
    const message = `Small datagrams pass, but those of 1,200 bytes do not: ${list(narrow)}.`;
    const fix = ['Raise the MTU of the network or tunnel to 1280 or more.'];
    findings.push(fail('datagrams', message, fix));
  } else if (passing.length > 0) {
    findings.push(ok('datagrams', `Full datagrams pass on ${passing.length} paths.`));
  }
  return findings;
}
