import { followCaches, keepsFlushing } from '../../overview/index.js';
import { describePartition } from '../cache/names.js';
import type { Answered } from '../survey.js';
import { type Finding, labelOf, list, ok, warn } from './finding.js';

/** A member that is cut off takes part in no other check, so this may be the only sign of it. */
export function checkCaches(reports: readonly Answered[]): Finding[] {
  const caches = reports.flatMap(({ status }) => status.caches ?? []);
  if (caches.length === 0) return [];
  const findings: Finding[] = [];
  const partition = describePartition(caches);
  if (partition !== undefined) findings.push(warn('caches', partition));
  const flushing = reports.filter(({ status }) => followCaches(status)?.some(trend => keepsFlushing(trend, 0)));
  if (flushing.length > 0) {
    const fix = ['"nestjs-gwyh cache stats" names the reason, and the log line "flushed" the remedy.'];
    findings.push(warn('caches', `Caches keep flushing on ${list(flushing.map(labelOf))}.`, fix));
  }
  return findings.length > 0 ? findings : [ok('caches', 'No partition or repeated flush found.')];
}
