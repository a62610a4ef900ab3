import { CATALOGUE } from '../../warnings/catalogue.js';
import type { WarningEntry } from '../../warnings/entry.js';
import type { Answered } from '../survey.js';
import { type Finding, labelOf, list, warn } from './finding.js';

/** A member of a later release may report a code that this one lacks. */
const ENTRIES = new Map<string, WarningEntry>(Object.entries(CATALOGUE));

/** Shows the mistakes that the members have found in their own setup. Replicas share one finding. */
export function checkSetup(reports: readonly Answered[]): Finding[] {
  const mistakes = new Map<string, { code: string; members: string[] }>();
  for (const report of reports) {
    for (const { code, message } of report.status.setupWarnings ?? []) {
      const line = `${message} [${code}]`;
      mistakes.getOrInsert(line, { code, members: [] }).members.push(labelOf(report));
    }
  }
  return [...mistakes].map(([line, { code, members }]) => {
    const entry = ENTRIES.get(code);
    return warn('setup', `On ${list(members)}: ${line}`, entry && [entry.remedy]);
  });
}
