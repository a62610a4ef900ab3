import { median } from '../statistics.js';
import { atMost, type Verdict } from '../verdicts.js';
import { answersOf, type OverloadResult, recoveriesOf } from './result.js';
import { CAPACITY } from './workload.js';

const JUDGED_FROM_LOAD = 2;
const MIN_ANSWERS_PER_SECOND = 0.75 * CAPACITY;
const RECOVERY_LIMIT_SECONDS = 10;

export function judgeOverload({ rows }: Pick<OverloadResult, 'rows'>): Verdict[] {
  return rows
    .filter(({ load }) => load >= JUDGED_FROM_LOAD)
    .flatMap(row => {
      const answers = median(answersOf(row, 'gwyh'));
      return [
        {
          row: row.name,
          target: 'at least 75 % of the capacity is answered in time',
          measured: answers,
          limit: MIN_ANSWERS_PER_SECOND,
          isMet: answers >= MIN_ANSWERS_PER_SECOND,
        },
        atMost(row.name, 'seconds until latency is normal', median(recoveriesOf(row, 'gwyh')), RECOVERY_LIMIT_SECONDS),
      ];
    });
}
