import { setTimeout as delay } from 'node:timers/promises';
import { GwyhInspector } from '../../runtime/index.js';
import type { GlobalFlags } from '../arguments.js';
import type { Finding } from '../doctor/finding.js';
import { checkHandshake, checkOtherSeeds, checkSeeds } from '../doctor/join-checks.js';
import { checkPaths, PathTests } from '../doctor/path-checks.js';
import { checkStatuses } from '../doctor/status-checks.js';
import { Exit } from '../exit.js';
import { print, toJson } from '../output.js';
import { instancesOf, survey, trackLeavers } from '../survey.js';
import { ASKING, join, visit } from '../visit.js';

/** By this time, the node has warned of every name that DNS has not answered. */
const LOOKUP_WAIT_MS = 2_100;

/** Allows for one lost handshake. */
const SEED_WAIT_MS = 3_000;

/** The wait for each answer, unless `--timeout` is given. It is what a dead member adds to the run. */
const ANSWER_WAIT_MS = 4_000;

const ignore = (): void => undefined;

export async function doctor(flags: GlobalFlags): Promise<number> {
  const findings = await diagnose(flags);
  const ok = findings.every(({ level }) => level !== 'fail');
  if (flags.json) print(toJson({ ok, findings }));
  else {
    for (const { level, check, message, fix = [] } of findings) {
      print(`${level.toUpperCase().padEnd(6)}${check.padEnd(14)}${message}`);
      for (const line of fix) print(`${' '.repeat(20)}- ${line}`);
    }
  }
  return ok ? Exit.ok : Exit.failed;
}

async function diagnose(flags: GlobalFlags): Promise<Finding[]> {
  const warnings: string[] = [];
  const warn = (message: string): void => void warnings.push(message);
  const logger = { log: ignore, warn, error: warn };
  const { joining, cluster, otherSeeds } = await visit(flags, { ...ASKING, logger }, async node => {
    const lookups = delay(LOOKUP_WAIT_MS, undefined, { ref: false });
    const left = trackLeavers(node);
    // The checks below explain a failure.
    await join(node, flags).catch(ignore);
    const timeoutMs = flags.isTimeoutDefault ? ANSWER_WAIT_MS : flags.timeout;
    const inspector = new GwyhInspector(node, { timeoutMs });
    const paths = new PathTests(inspector, node.id, instancesOf(node));
    const surveying = survey(node, timeoutMs, ({ member, status }) => status && paths.from(member.id));
    await lookups;
    const own = await inspector.status(node.id);
    const joining = checkSeeds(own, warnings);
    if (own.seeds.length > 0) joining.push(checkHandshake(own, node.cluster));
    if (own.metrics.members === 0) return { joining, cluster: [], otherSeeds: [] };
    const addresses = new Set(node.members().map(({ address }) => address));
    const seeds = [...new Set(own.seeds)];
    // A single seed has answered, whatever its address.
    const others = seeds.length > 1 ? seeds.filter(seed => !addresses.has(seed)) : [];
    // A fixed port is only free again after this visit.
    const trials = hasFixedPort(flags) ? undefined : checkOtherSeeds(others, seed => answers(seed, flags));
    const [seedFindings, surveyed] = await Promise.all([trials, surveying]);
    const results = await paths.results();
    const reports = surveyed.filter(({ member }) => !left.has(member.id));
    return {
      joining: [...joining, ...(seedFindings ?? [])],
      cluster: [...checkPaths(results, node.id, reports), ...checkStatuses(reports)],
      otherSeeds: seedFindings === undefined ? others : [],
    };
  });
  let previous = Promise.resolve(true);
  const inTurn = (seed: string): Promise<boolean> => {
    previous = previous.then(() => answers(seed, flags));
    return previous;
  };
  return [...joining, ...(await checkOtherSeeds(otherSeeds, inTurn)), ...cluster];
}

function hasFixedPort({ bind }: GlobalFlags): boolean {
  return bind !== undefined && !/(^|:)0$/.test(bind);
}

/** Whether a node can join through this seed alone. */
function answers(seed: string, flags: GlobalFlags): Promise<boolean> {
  const logger = { log: ignore, warn: ignore, error: ignore };
  return visit({ ...flags, peers: seed }, { ...ASKING, logger }, async node => {
    await node.ready({ timeoutMs: Math.min(flags.timeout, SEED_WAIT_MS) }).catch(ignore);
    return node.members().length > 0;
  });
}
