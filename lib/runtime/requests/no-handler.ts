import type { NodeId } from '../../engine/index.js';
import { describeValue } from '../../shared/index.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { Catalog } from '../routing/directory/profile.js';
import type { MessagingParts } from '../routing/messaging-parts.js';
import type { Query } from './query.js';
import { GwyhNoHandlerError } from './request-errors.js';

export type NoHandlerParts = Pick<
  MessagingParts,
  'directory' | 'engine' | 'labels' | 'messenger' | 'reachability' | 'router' | 'scheduler'
>;

/** The error for a request that no member serves. @param member the one that was named, or that refused it last. */
export function noHandlerError(parts: NoHandlerParts, query: Query, member: NodeId | undefined): GwyhNoHandlerError {
  const { handler, service } = query;
  const asked = member === undefined ? membersOf(parts, service) : [member];
  const reason = asked.some(id => isRunning(parts, query, id)) ? 'unknownPattern' : 'noMember';
  const lost = member === undefined && reason === 'noMember' ? explainLostServer(parts, query) : undefined;
  const problem =
    service === undefined || member !== undefined
      ? 'no matching member serves this name. Check the name, and any zones or tags.'
      : explainForService(parts, service, reason === 'unknownPattern');
  return new GwyhNoHandlerError(handler.name, member, lost ?? problem, member && parts.labels.labelOf(member), reason);
}

/** The name is right if a member that is down has served it. */
function explainLostServer({ directory, engine, labels, router }: NoHandlerParts, query: Query): string | undefined {
  const lost = [...directory.absent].findLast(id => {
    const member = engine.member(id);
    return member?.state === 'down' && !directory.isEnding(id) && router.matches(query, member);
  });
  return lost && `node ${labels.labelOf(lost)} served this name, but has crashed or is unreachable.`;
}

function explainForService({ directory }: NoHandlerParts, service: string, runs: boolean): string {
  const fix = runs
    ? 'Check the name, and that the service sets "requests".'
    : 'Its members are starting, shutting down, or outside the given zones or tags.';
  const unserved = `no matching member of service ${describeValue(service)} serves this name. ${fix}`;
  return directory.explainAbsence(service) ?? unserved;
}

function membersOf({ messenger, engine, directory }: NoHandlerParts, service: string | undefined): NodeId[] {
  if (service === undefined) return [];
  return [messenger.self, ...engine.members]
    .map(({ id }) => id)
    .filter(id => directory.nameOf(id)?.service === service);
}

/** Whether the member would serve the name if it had a handler. A deploy must not make a known name look unknown. */
function isRunning({ directory, reachability, router, scheduler }: NoHandlerParts, query: Query, id: NodeId): boolean {
  const { catalog } = directory.profileOf(id);
  if (reachability.isDraining(id) || catalog.isWithdrawn) return false;
  const isInScope = typeof router.check({ ...query, mustAdvertise: false }, id, scheduler.now()) !== 'string';
  return isInScope && hasRegisteredHandlers(catalog);
}

/** Until a Nest server knows its handlers, it advertises no name and listens to every event. */
function hasRegisteredHandlers(catalog: Catalog): boolean {
  const { interest, handling } = catalog;
  if (handling.plain !== undefined || catalog.namesIn('').length > 0) return true;
  const lane = interest?.lanes.get(APPLICATION_LANE);
  return interest !== undefined && (lane === undefined || lane.patterns !== undefined);
}
