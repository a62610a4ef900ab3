import { announcesInterest, type NodeId } from '../../../engine/index.js';
import { describeValue } from '../../base/errors.js';
import { LookupCache } from '../../base/lookup-cache.js';
import { NEST_NAMESPACE, STARTING_NAME, STATUS_NAMESPACE } from '../../base/reserved-names.js';
import { APPLICATION_LANE, LaneInterest } from '../../directory/interest.js';
import { type Catalog, EMPTY_PROFILE } from '../../directory/profile.js';
import { groupService, NO_GROUP } from '../../messaging/group-messages.js';
import { serviceName } from '../../messaging/messages.js';
import { Topic } from '../log/topic.js';
import { type Destination, FORGET_MS, KnownGroups } from './known-groups.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import type { DownReplicas } from './down-replicas.js';

const STARTING = serviceName(STATUS_NAMESPACE, STARTING_NAME);

interface Replica {
  readonly id: NodeId;
  readonly zone: string;
  readonly catalog: Catalog;
  /** Its handlers outside groups, as far as it tells. */
  readonly plain: LaneInterest | undefined;
  /** Up to release 0.4.0, only groups take events for one service. */
  readonly isOld: boolean;
  readonly mayHidePlain: boolean;
}

/** Who gets an event. */
export interface Recipients {
  readonly topic: Topic;
  readonly destinations: readonly Destination[];
  /** The members that should get it, and cannot. */
  readonly unsupported: readonly NodeId[];
}

/** The live members of one service, and its groups, including those that have lately lost their members. */
export class ServiceMembers {
  private readonly replicas = new Map<NodeId, Replica>();
  private readonly groups = new KnownGroups();
  private readonly cached = new LookupCache<string, Recipients | undefined>();
  private hasWarned = false;
  private absence: { until: number; text: string | undefined } | undefined;

  constructor(
    private readonly service: string,
    private readonly parts: DeliveryParts,
    private readonly down: DownReplicas,
  ) {
    for (const { id } of [parts.messenger.self, ...parts.engine.members]) this.update(id);
  }

  /** Returns whether the member belongs to the service. */
  update(id: NodeId): boolean {
    const { directory, messenger, scheduler } = this.parts;
    // A member of release 0.3.0 that advertises nothing tells its service only when asked.
    if (!announcesInterest(id)) directory.fetch(id);
    if (directory.nameOf(id)?.service !== this.service) return false;
    const isPresent = messenger.isLive(id);
    const { zone } = messenger.identify(id);
    const { catalog } = isPresent ? directory.profileOf(id) : EMPTY_PROFILE;
    const { interest, handling } = catalog;
    const lane = interest?.lanes.get(APPLICATION_LANE);
    const patterns = id === messenger.self.id ? this.parts.services.groups.plain : (handling.plain ?? lane?.patterns);
    const isOld = !announcesInterest(id) || interest?.revision === 0;
    const mayHidePlain = isOld && patterns === undefined && (interest === undefined || lane !== undefined);
    const plain = patterns && new LaneInterest(0, patterns);
    if (isPresent) this.replicas.set(id, { id, zone, catalog, plain, isOld, mayHidePlain });
    else this.replicas.delete(id);
    this.groups.update(id, zone, catalog, scheduler.now());
    this.cached.clear();
    return true;
  }

  hasPlainHandler(id: NodeId, pattern: string): boolean {
    return this.replicas.get(id)?.plain?.matches(pattern) === true;
  }

  /** Undefined while no member handles the pattern. */
  find(pattern: string, zones: readonly string[] | undefined, timeoutMs: number, now: number): Recipients | undefined {
    const { cached, groups } = this;
    if (groups.vacantSince < Infinity && groups.forget(now - FORGET_MS).length > 0) cached.clear();
    const key = `${timeoutMs} ${zones && JSON.stringify(zones)} ${pattern}`;
    return cached.has(key) ? cached.get(key) : cached.offer(key, this.match(pattern, zones, timeoutMs));
  }

  /** Why `find()` has no result. */
  explain(pattern: string, now: number): string {
    // Many events expire together, and the search for a similar name walks all members.
    if (now >= (this.absence?.until ?? 0))
      this.absence = { until: now + 100, text: this.parts.directory.explainAbsence(this.service) };
    if (hasRequestHandler([...this.replicas.values()], pattern))
      return 'the service has a @MessagePattern() for it. Use @EventPattern(), or send().';
    return this.absence?.text ?? 'no member of the service handles the pattern. Check the pattern, and any zones.';
  }

  private match(pattern: string, zones: readonly string[] | undefined, timeoutMs: number): Recipients | undefined {
    const { service } = this;
    const replicas = [...this.replicas.values()].filter(({ zone }) => zones?.includes(zone) !== false);
    const groups = this.groups.find(pattern, zones);
    const listeners = replicas.filter(
      each => each.plain?.matches(pattern) ?? (each.mayHidePlain && groups.length === 0),
    );
    const hasWorker = groups.some(({ group }) =>
      replicas.some(({ catalog }) => catalog.serves(groupService(group, pattern))),
    );
    const isUnhandled = groups.length === 0 && listeners.length === 0;
    if (isUnhandled && hasRequestHandler(replicas, pattern))
      this.parts.unhandled.warnOfRequestHandler(service, pattern);
    // A draining member no longer tells which groups the service has.
    if (!hasWorker && listeners.every(({ catalog }) => catalog.handling.draining)) return undefined;
    this.down.skip(service, pattern, zones);
    if (hasWorker && !this.hasWarned && replicas.some(each => each.mayHidePlain)) {
      this.hasWarned = true;
      this.parts.labels.warn(
        `Service ${describeValue(service)} has members of an earlier release that do not list their handlers. ` +
          'Events for that service reach only their queue groups. Upgrade them.',
      );
    }
    const pinned = listeners
      .filter(({ isOld }) => !isOld)
      .map(({ id, plain }) => {
        // Patterns that a wildcard matches may contain ids, so they share a route.
        const routeKey = JSON.stringify([id, plain!.patterns!.names.includes(pattern) ? pattern : '>', zones]);
        return { routeKey, group: NO_GROUP, pattern, zones, member: id };
      });
    return {
      topic: new Topic(APPLICATION_LANE, pattern),
      destinations: [...groups, ...pinned].map(each => ({
        ...each,
        routeKey: JSON.stringify([service, timeoutMs, each.routeKey]),
        application: service,
        timeoutMs,
      })),
      unsupported: listeners.filter(({ isOld }) => isOld).map(({ id }) => id),
    };
  }
}

/** Ignores a replica that is starting, whose event handlers may follow. */
function hasRequestHandler(replicas: readonly Replica[], pattern: string): boolean {
  const request = { ...groupService('', pattern), namespace: NEST_NAMESPACE, key: `${NEST_NAMESPACE}\0${pattern}` };
  return replicas.some(({ catalog }) => catalog.serves(request) && !catalog.serves(STARTING));
}
