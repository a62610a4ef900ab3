import type { NodeId } from '../../engine/index.js';
import { describeValue, GROUP_NAMESPACE, NEST_NAMESPACE, UNKNOWN_SERVICE } from '../../shared/index.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { Catalog } from '../routing/directory/profile.js';
import type { MessagingParts } from '../routing/messaging-parts.js';

const MAX_WARNINGS = 32;

interface Handlers {
  readonly patterns: ReadonlySet<string>;
  readonly groups: ReadonlySet<string>;
}

type NamesParts = Pick<MessagingParts, 'directory' | 'engine' | 'handlers' | 'labels' | 'messenger' | 'settings'>;

/** Warns once per service name that different applications seem to share. */
export class SharedServiceNames {
  private readonly warned = new Set<string>();
  private readonly handlers = new WeakMap<Catalog, Handlers>();

  constructor(private readonly parts: NamesParts) {}

  /** Compares this node with the member. A name that was set by hand may be shared on purpose, by web and worker. */
  profileChanged(id: NodeId): void {
    const { settings, messenger, handlers } = this.parts;
    if (settings.service === undefined && handlers.interest.isAnnounced) this.compare(messenger.self.id, id);
  }

  /** Must be called once the node has announced its interest. Before that, its own catalog lacks the event handlers. */
  ready(): void {
    for (const { id } of this.parts.engine.members) this.profileChanged(id);
  }

  /** Compares the members that could answer one request. */
  checkCandidates(ids: readonly NodeId[]): void {
    for (const id of ids.slice(1)) this.compare(ids[0]!, id);
  }

  private compare(one: NodeId, other: NodeId): void {
    const { directory, labels } = this.parts;
    const service = directory.nameOf(one)?.service;
    if (service === undefined || directory.nameOf(other)?.service !== service) return;
    if (this.warned.has(service) || this.warned.size >= MAX_WARNINGS) return;
    if (directory.profileOf(one).catalog.isWithdrawn || directory.profileOf(other).catalog.isWithdrawn) return;
    const examples = findDifference(this.handlersOf(one), this.handlersOf(other));
    if (examples === undefined) return;
    this.warned.add(service);
    const name =
      service === UNKNOWN_SERVICE ? 'have no service name' : `share the service name ${describeValue(service)}`;
    labels.warn(
      'GWYH_CLUSTER_SERVICE_NAME_SHARED',
      `Different applications seem to ${name}: only node ${one} handles ${describeValue(examples[0])}, and only ` +
        `node ${labels.labelOf(other)} handles ${describeValue(examples[1])}. Clients cannot tell them apart. Give ` +
        'each application its own "service" or GWYH_SERVICE. In a monorepo, all applications take their default name ' +
        'from the same package.json.',
    );
  }

  private handlersOf(id: NodeId): Handlers {
    const { catalog } = this.parts.directory.profileOf(id);
    return this.handlers.getOrInsertComputed(catalog, listHandlers);
  }
}

function listHandlers(catalog: Catalog): Handlers {
  const namesIn = (prefix: string): string[] => catalog.namesIn(prefix).map(({ fullName }) => fullName);
  const grouped = namesIn(GROUP_NAMESPACE);
  const served = [...grouped, ...namesIn(`${NEST_NAMESPACE}\0`)].map(fullName =>
    fullName.slice(fullName.indexOf('\0') + 1),
  );
  const plain = catalog.handling.plain ?? catalog.interest?.lanes.get(APPLICATION_LANE)?.patterns;
  return {
    patterns: new Set([...served, ...(plain?.names ?? []), ...(plain?.wildcards ?? [])]),
    groups: new Set(grouped.map(fullName => fullName.slice(0, fullName.indexOf('\0')))),
  };
}

/**
 * A pattern that only one has, and one that only the other has, unless they look like two versions of one application.
 * Two versions have a queue group in common or, without groups, most of their patterns.
 */
function findDifference(one: Handlers, other: Handlers): [string, string] | undefined {
  if (one === other || !one.groups.isDisjointFrom(other.groups)) return undefined;
  const onlyOne = [...one.patterns.difference(other.patterns)];
  const onlyOther = [...other.patterns.difference(one.patterns)];
  const distinct = Math.min(onlyOne.length, onlyOther.length);
  const common = one.patterns.size - onlyOne.length;
  const haveOwnGroups = one.groups.size > 0 && other.groups.size > 0;
  return distinct > 0 && (haveOwnGroups || distinct >= common) ? [onlyOne[0]!, onlyOther[0]!] : undefined;
}
