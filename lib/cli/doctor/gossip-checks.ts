import type { GwyhNodeMetricName } from '../../runtime/index.js';
import type { Answered } from '../survey.js';
import { type Finding, labelOf, list, ok, warn } from './finding.js';

type Flooding = Extract<GwyhNodeMetricName, `flooding.${string}`>;

/** A flood is correct, so only a cause with a remedy is a warning. */
const CAUSES: Record<Flooding, readonly [cause: string, fix?: string]> = {
  'flooding.size': ['the cluster has over 128 members'],
  'flooding.bridges': ['the strategy sends them over bridges between zones'],
  'flooding.version': ['a member runs 0.16.0', 'Upgrade every instance.'],
  'flooding.loss': [
    'datagrams were lost in the last minute',
    'Look for a saturated network or a blocked path to these members.',
  ],
  'flooding.distance': ['too many round trips take 5 ms or more'],
  'flooding.connecting': ['a member is new, or does not answer a handshake'],
  'flooding.quiet': ['they are too rare to keep a connection to every member'],
};

/** Says why members flood their events, which takes about five times the datagrams of a fan-out. */
export function checkGossip(reports: readonly Answered[]): Finding[] {
  return Object.entries(CAUSES).flatMap(([metric, [cause, fix]]) => {
    const flooding = reports.filter(({ status }) => status.metrics[metric] === 1);
    if (flooding.length === 0) return [];
    const members = flooding.length === reports.length ? 'all members' : list(flooding.map(labelOf));
    const message = `Gossiped events are flooded, because ${cause}: ${members}.`;
    return fix === undefined ? ok('gossip', message) : warn('gossip', message, [fix]);
  });
}
