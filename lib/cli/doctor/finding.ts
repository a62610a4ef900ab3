import { hostOf, serviceOf } from '../../overview/index.js';
import type { MemberReport } from '../survey.js';

export interface Finding {
  readonly check:
    | 'dns'
    | 'handshake'
    | 'reachability'
    | 'datagrams'
    | 'clocks'
    | 'settings'
    | 'keys'
    | 'buffers'
    | 'sockets'
    | 'zones'
    | 'gossip'
    | 'caches'
    | 'setup'
    | 'handlers'
    | 'versions'
    | 'local';
  readonly level: 'ok' | 'warn' | 'fail';
  readonly message: string;
  /** What to do, a line each. */
  readonly fix?: readonly string[];
}

function atLevel(level: Finding['level']): (check: Finding['check'], message: string, fix?: string[]) => Finding {
  return (check, message, fix) => ({ check, level, message, fix });
}

export const ok = atLevel('ok');
export const warn = atLevel('warn');
export const fail = atLevel('fail');

const MAX_LISTED = 8;

export function list(items: readonly string[]): string {
  const rest = items.length - MAX_LISTED;
  return items.slice(0, MAX_LISTED).join(', ') + (rest > 0 ? ` and ${rest} more` : '');
}

/** The address, with the service and host if they are known. */
export function labelOf(report: MemberReport): string {
  const host = hostOf(report);
  return report.member.address + (host === undefined ? '' : ` (${serviceOf(report)} on ${host})`);
}
