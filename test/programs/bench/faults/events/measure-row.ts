import { SwitchedHosts } from '../../../netns/bed/switched-hosts.js';
import { nowUs, pauseUntil } from '../../clock.js';
import { hostAt } from '../../hosts.js';
import { Members } from '../../members/members.js';
import { deliveriesOf, poissonSchedule } from '../../members/schedule.js';
import { type TransportName, TRANSPORTS } from '../../members/setup.js';
import { percentile, roundedAll } from '../../statistics.js';
import type { EventOutcome } from './result.js';
import {
  BASELINE_SECONDS,
  EVENT_BYTES,
  type EventRow,
  EVENTS_PER_SECOND,
  ROLES,
  VICTIM,
  WARM_UP_SECONDS,
} from './rows.js';

export interface EventMeasurement {
  readonly natsVersion: string;
  readonly outcomes: Record<TransportName, EventOutcome>;
}

interface Bed {
  readonly hosts: SwitchedHosts;
  readonly members: Members;
}

/** Runs one fault on both transports side by side, in new namespaces. */
export async function measureEventRow(
  row: EventRow,
  seconds: number,
  logsWarnings: boolean,
): Promise<EventMeasurement> {
  const beds = TRANSPORTS.map((transport): Bed => {
    const hosts = new SwitchedHosts(ROLES.length + 1);
    return { hosts, members: new Members({ transport, roles: ROLES, hostAt: i => hostAt(hosts, i), logsWarnings }) };
  });
  try {
    await Promise.all(beds.map(({ members }) => members.start()));
    const outcomes = await Promise.all(beds.map(async (bed, i) => [TRANSPORTS[i], await runLoad(row, seconds, bed)]));
    return {
      natsVersion: beds[TRANSPORTS.indexOf('nats')]!.members.broker!.version,
      outcomes: Object.fromEntries(outcomes) as EventMeasurement['outcomes'],
    };
  } finally {
    for (const { hosts, members } of beds) {
      await members.close();
      await hosts.close();
    }
  }
}

async function runLoad(row: EventRow, seconds: number, { hosts, members }: Bed): Promise<EventOutcome> {
  const faultAtSeconds = WARM_UP_SECONDS + BASELINE_SECONDS;
  const schedule = poissonSchedule(ROLES, EVENTS_PER_SECOND, faultAtSeconds + seconds);
  const startUs = nowUs();
  await members.startLoad(startUs, schedule, EVENT_BYTES);
  await pauseUntil(startUs + faultAtSeconds * 1e6);
  await row.inject(members, hosts);
  await pauseUntil(startUs + (faultAtSeconds + seconds) * 1e6);

  const healthy = [...ROLES.keys()].filter(member => member !== VICTIM);
  const { arrivals, longestEmitMs } = await members.finishLoad(schedule, healthy);
  const p99Between = (fromSeconds: number, toSeconds: number) => {
    const events = schedule.filter(({ dueMs }) => dueMs >= fromSeconds * 1_000 && dueMs < toSeconds * 1_000);
    return percentile(deliveriesOf(events, ROLES, arrivals).latenciesMs, 0.99);
  };
  return roundedAll({
    baselineP99Ms: p99Between(WARM_UP_SECONDS, faultAtSeconds),
    p99Ms: p99Between(faultAtSeconds, Infinity),
    lost: deliveriesOf(schedule, ROLES, arrivals).lost,
    longestEmitMs,
  });
}
