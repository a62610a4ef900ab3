import { median } from '../../statistics.js';
import { atMost, type Verdict } from '../../verdicts.js';
import { eventFiguresOf, type EventRowResult, slowdownsOf } from './result.js';

/** The p99 uses the median of the runs' ratios. What must never happen is judged by the worst run. */
export function judgeEventRow(row: EventRowResult): Verdict[] {
  const worst = (figure: 'lost' | 'longestEmitMs') => Math.max(...eventFiguresOf(row, 'gwyh', figure));
  return [
    // A queue that formed before the fault would make any ratio look good.
    atMost(row.name, 'p99 before the fault, ms', median(eventFiguresOf(row, 'gwyh', 'baselineP99Ms')), 100),
    atMost(row.name, 'p99 with the fault / before', median(slowdownsOf(row, 'gwyh')), 3),
    atMost(row.name, 'lost at healthy listeners', worst('lost'), 0),
    atMost(row.name, 'longest emit(), ms', worst('longestEmitMs'), 1_500),
  ];
}
