import { setTimeout as delay } from 'node:timers/promises';
import { GwyhInspector } from '../../runtime/index.js';
import type { GlobalFlags } from '../arguments.js';
import type { Finding } from '../doctor/finding.js';
import { checkHandshake, checkOtherSeeds, checkSeeds } from '../doctor/join-checks.js';
import { checkPaths } from '../doctor/path-checks.js';
import { checkStatuses } from '../doctor/status-checks.js';
import { Exit } from '../exit.js';
import { print, toJson } from '../output.js';
import { survey, trackLeavers } from '../survey.js';
import { ASKING, join, visit } from '../visit.js';

/** By this time, the node has warned of every name that DNS has not answered. */
const LOOKUP_WAIT_MS = 2_100;

/** Allows for one lost handshake. */
const SEED_WAIT_MS = 3_000;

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
    await lookups;
    const inspector = new GwyhInspector(node, { timeoutMs: flags.timeout });
    const own = await inspector.status(node.id);
    const joining = checkSeeds(own, warnings);
    if (own.seeds.length > 0) joining.push(checkHandshake(own, node.cluster));
    if (own.metrics.members === 0) return { joining, cluster: [], otherSeeds: [] };
    const addresses = new Set(node.members().map(({ address }) => address));
    const seeds = [...new Set(own.seeds)];
    const reports = await survey(node, flags.timeout);
    return {
      joining,
      cluster: [...(await checkPaths(inspector, node.id, reports, left)), ...checkStatuses(reports)],
      // A single seed has answered, whatever its address.
      otherSeeds: seeds.length > 1 ? seeds.filter(seed => !addresses.has(seed)) : [],
    };
  });
  return [...joining, ...(await checkOtherSeeds(otherSeeds, seed => answers(seed, flags))), ...cluster];
}

/** Whether a node can join through this seed alone. */
function answers(seed: string, flags: GlobalFlags): Promise<boolean> {
  const logger = { log: ignore, warn: ignore, error: ignore };
  return visit({ ...flags, peers: seed }, { ...ASKING, logger }, async node => {
    await node.ready({ timeoutMs: Math.min(flags.timeout, SEED_WAIT_MS) }).catch(ignore);
    return node.members().length > 0;
  });
}
