import { UNICAST_EXTRA_BYTES } from '../../../engine/index.js';
import {
  DRAINING_KEY,
  GwyhArgumentError,
  hasWildcards,
  isApplicationNamespace,
  type PatternIndex,
} from '../../../shared/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import type { Tags } from '../../config/tags.js';
import type { Meter } from '../../monitoring/statistics/meter.js';
import type { Meters } from '../../monitoring/statistics/meters.js';
import { patternOfName } from '../../monitoring/statistics/pattern-of-name.js';
import type { Handling } from './handling.js';
import { APPLICATION_LANE, type Interest, OwnInterest } from './interest.js';
import { type GroupsObserver, OwnGroups } from './own-groups.js';
import type { ShutdownState } from '../../base/shutdown-state.js';
import type { Account } from '../../messaging/memory-budget.js';
import { type HandlerName, handlerName } from '../../messaging/messages.js';
import { Catalog, findPattern, indexNames, type Profile } from './profile.js';
import type { RequestHandler, ServeOptions } from '../../messaging/request-types.js';
import type { MemberName } from '../../members/member-info.js';

/** With the tags, a profile must fit a message to a node of any `maxMessageBytes`. */
const MAX_ADVERTISED_BYTES = UNICAST_EXTRA_BYTES - 8_192;

export interface Registration extends Account {
  readonly handler: RequestHandler;
  readonly isAdvertised: boolean;
  readonly isListedWhileDraining: boolean;
  readonly answersWhileLeaving: boolean;
  readonly runsApplicationCode: boolean;
  readonly concurrency: number;
  readonly waiting: { begin(): void; end(): void } | undefined;
  readonly isPattern: boolean;
  readonly meter: Meter | undefined;
  /** Moving average of the first reply's size. Owned by `ReplyQueue`. */
  replyBytes: number;
}

/** This node's handlers and tags. They can be set before the node starts. */
export class OwnHandlers {
  readonly groups: OwnGroups;
  readonly interest: OwnInterest;
  tags: Tags;
  private readonly byFullName = new Map<string, Registration>();
  private advertisedBytes = 0;
  private cachedProfile: Profile | undefined;
  private patterns: PatternIndex<string> | undefined;

  constructor(
    readonly name: MemberName,
    private readonly settings: NodeSettings,
    readonly meters: Meters,
    private readonly shutdown: ShutdownState,
    private readonly observer: GroupsObserver & { handlersChanged(): void },
  ) {
    this.groups = new OwnGroups(this, observer);
    this.tags = settings.tags;
    this.interest = new OwnInterest(settings.maxMessageBytes, settings.network, () => this.changed());
  }

  /** Whether there is nothing to tell other nodes. */
  get isBlank(): boolean {
    return this.profile.catalog.interest === undefined && !this.advertisesNames && Object.keys(this.tags).length === 0;
  }

  get advertisesNames(): boolean {
    return this.advertisedBytes > 0;
  }

  get profile(): Profile {
    if (this.cachedProfile !== undefined) return this.cachedProfile;
    const isDraining = this.shutdown.hasReached('draining');
    const names: string[] = [];
    const patterns: string[] = [];
    for (const [fullName, { isAdvertised, isListedWhileDraining, isPattern }] of this.byFullName) {
      if (isAdvertised && (isListedWhileDraining || !isDraining)) (isPattern ? patterns : names).push(fullName);
    }
    if (isDraining && this.advertisesNames) names.push(DRAINING_KEY);
    const interest = this.settings.observer ? undefined : this.interest.current;
    const announced = this.fits(interest) ? interest : undefined;
    const catalog = new Catalog(names, patterns, announced, this.describeHandling(announced));
    this.cachedProfile = { tags: this.tags, catalog };
    return this.cachedProfile;
  }

  add(name: string, handler: RequestHandler, options: ServeOptions, extraBytes = 0): () => void {
    const { namespace = '', wildcards, advertise = true, listWhileDraining = false } = options;
    const { fullName } = handlerName(namespace, name);
    if (typeof handler !== 'function') throw new GwyhArgumentError('handler', handler, 'use a function.');
    if (this.byFullName.has(fullName)) {
      throw new GwyhArgumentError('name', name, 'this node already serves it. Remove the other handler first.');
    }
    const bytes = advertise ? Buffer.byteLength(JSON.stringify(fullName)) + 1 + extraBytes : 0;
    if (this.advertisedBytes + bytes > MAX_ADVERTISED_BYTES) {
      const fix = `a node advertises at most ${MAX_ADVERTISED_BYTES} bytes of names. Serve a wildcard pattern instead.`;
      throw new GwyhArgumentError('name', name, fix);
    }
    const isPattern = Boolean(wildcards) && hasWildcards(name);
    const pattern = patternOfName(fullName, isPattern);
    // The handlers of a queue group are listed by the layer that runs them.
    const listing = pattern?.kind === 'request' ? this.meters.addHandler(pattern) : undefined;
    const registration = {
      handler,
      isAdvertised: advertise,
      isListedWhileDraining: listWhileDraining,
      answersWhileLeaving: options.answerWhileLeaving ?? false,
      runsApplicationCode: isApplicationNamespace(namespace),
      concurrency: options.concurrency ?? Infinity,
      waiting: options.waiting,
      isPattern,
      meter: listing?.meter,
      bytes: 0,
      replyBytes: 0,
    };
    this.byFullName.set(fullName, registration);
    this.advertisedBytes += bytes;
    this.changed();
    return () => {
      if (this.byFullName.get(fullName) !== registration) return;
      this.byFullName.delete(fullName);
      listing?.remove();
      this.advertisedBytes -= bytes;
      this.changed();
    };
  }

  find(name: HandlerName): Registration | undefined {
    const exact = this.byFullName.get(name.fullName);
    if (exact !== undefined) return exact;
    this.patterns ??= indexNames(
      [...this.byFullName].flatMap(([fullName, { isPattern }]) => (isPattern ? fullName : [])),
    );
    const pattern = findPattern(this.patterns, name);
    return pattern === undefined ? undefined : this.byFullName.get(pattern);
  }

  setTags(tags: Tags): void {
    this.tags = tags;
    this.changed();
  }

  changed(): void {
    this.cachedProfile = undefined;
    this.patterns = undefined;
    this.observer.handlersChanged();
  }

  private describeHandling(interest: Interest | undefined): Handling {
    const { plain, attempts, isEmpty } = this.groups;
    const isListed = interest?.lanes.get(APPLICATION_LANE)?.patterns !== undefined;
    const needsPlain = plain !== undefined && !isListed && (this.interest.isAnnounced || !isEmpty);
    // Alone, the flag would cost a starting node one more profile.
    const isHeir = this.groups.isHeir && this.interest.isAnnounced;
    return {
      ...(needsPlain && { plain: this.fits([interest, plain]) ? plain : { names: [], wildcards: ['>'] } }),
      ...(attempts.length > 0 && { attempts }),
      ...(!isEmpty && { adopts: true }),
      ...(!isEmpty && this.groups.takesDeadLetters() && { deadLetters: true }),
      ...(isHeir && { heir: true }),
      ...(isHeir && this.shutdown.hasReached('offeringEvents') && { closing: true }),
      ...(this.shutdown.hasReached('draining') && !isEmpty && { draining: true }),
      ...(this.shutdown.hasReached('endAnnounced') && !this.shutdown.isLeaveHidden && { ending: true }),
    };
  }

  private fits(value: unknown = ''): boolean {
    return this.advertisedBytes + Buffer.byteLength(JSON.stringify(value)) <= MAX_ADVERTISED_BYTES;
  }
}
