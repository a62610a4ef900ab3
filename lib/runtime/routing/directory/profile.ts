import { NODE_ID_BYTES, type NodeId, put, UNICAST_EXTRA_BYTES, UNICAST_KEPT_BYTES } from '../../../engine/index.js';
import {
  DRAINING_KEY,
  isStrings,
  NEST_NAMESPACE,
  parseJson,
  PatternIndex,
  STARTING_NAME,
  STATUS_NAMESPACE,
} from '../../../shared/index.js';
import { isTags, NO_TAGS, type Tags } from '../../config/tags.js';
import { type HandlerName, handlerName } from '../../messaging/messages.js';
import { type Handling, parseHandling } from './handling.js';
import { applyEdits, findEdits } from './catalog-edits.js';
import { APPLICATION_LANE, Interest, LaneInterest } from './interest.js';
import { patternOfName } from '../../monitoring/statistics/pattern-of-name.js';
import type { PatternInfo } from '../../monitoring/statistics/statistics-types.js';
import type { MemberName } from '../../members/member-info.js';

const VERSION_BYTES = 6;
const REFERENCE_BYTES = NODE_ID_BYTES + VERSION_BYTES;

/** Nobody asks again for a `have`, so it must be small enough that a receiver never skips it. */
const MAX_REFERENCES = Math.floor(UNICAST_KEPT_BYTES / REFERENCE_BYTES);

/** As the version in a `want`: the catalog is needed whole. */
export const WHOLE = 256 ** VERSION_BYTES - 1;

/** After so many new catalogs, those that no member has any more are forgotten. */
const SWEEP_CATALOGS = 64;
const NEWLINE = 10;
const STARTING = handlerName(STATUS_NAMESPACE, STARTING_NAME);

/** The names that a member advertises, each with its namespace. Replicas share one catalog. */
export class Catalog {
  /** What the member's handlers outside groups listen to. Undefined if the catalog does not list them. */
  readonly plain: LaneInterest | undefined;
  private readonly names: ReadonlySet<string>;
  private patterns: PatternIndex<string> | undefined;

  /** @param json The encoded form. Members pass it on unchanged, with any fields of a later version. */
  constructor(
    names: readonly string[],
    private readonly patternNames: readonly string[],
    /** Undefined for a member that gets events by gossip only. */
    readonly interest?: Interest,
    readonly handling: Handling = {},
    readonly json = JSON.stringify({ names, patterns: patternNames, interest, ...handling }),
  ) {
    this.names = new Set(names);
    const lane = handling.plain ? new LaneInterest(0, handling.plain) : interest?.lanes.get(APPLICATION_LANE);
    this.plain = lane?.patterns && lane;
  }

  /** Whether the member has withdrawn its names or groups. */
  get isWithdrawn(): boolean {
    return this.names.has(DRAINING_KEY) || this.handling.draining === true;
  }

  get isStarting(): boolean {
    return this.serves(STARTING);
  }

  serves(handler: HandlerName): boolean {
    if (this.names.has(handler.fullName)) return true;
    this.patterns ??= indexNames(this.patternNames);
    return findPattern(this.patterns, handler) !== undefined;
  }

  /** A wildcard does not count, because it also matches events that were never meant for it. */
  hasMessagePattern(pattern: string): boolean {
    return this.names.has(`${NEST_NAMESPACE}\0${pattern}`);
  }

  /** Its requests and queue groups. */
  listAdvertised(): PatternInfo[] {
    return this.namesIn('').flatMap(({ fullName, isPattern }) => patternOfName(fullName, isPattern) ?? []);
  }

  /** The patterns of the member's handlers, as the statistics list them. */
  listHandlers(): PatternInfo[] {
    const plain = this.plain?.patterns;
    return [
      ...this.listAdvertised(),
      ...(plain?.names ?? []).map(pattern => ({ kind: 'event' as const, pattern })),
      ...(plain?.wildcards ?? []).map(pattern => ({ kind: 'event' as const, pattern, wildcards: true as const })),
    ];
  }

  /** The full names whose namespace starts with the prefix. */
  namesIn(prefix: string): { fullName: string; isPattern: boolean }[] {
    const find = (fullNames: readonly string[], isPattern: boolean) =>
      fullNames
        .filter(fullName => fullName.startsWith(prefix) && fullName.includes('\0'))
        .map(fullName => ({ fullName, isPattern }));
    return [...find([...this.names], false), ...find(this.patternNames, true)];
  }
}

export interface Profile {
  readonly tags: Tags;
  readonly catalog: Catalog;
}

export const EMPTY_PROFILE: Profile = { tags: NO_TAGS, catalog: new Catalog([], []) };

/** Identifies one version of a member's profile. */
export interface ProfileReference {
  readonly author: NodeId;
  /** Chosen by the author. 0 is the empty profile that every node starts with, and is not gossiped. */
  readonly version: number;
}

export interface ProfileRecord extends Profile, ProfileReference {
  readonly name: MemberName;
  /** Author, version, tags and name as encoded, with any elements of a later version. */
  readonly json: string;
}

export function profileRecord(
  author: NodeId,
  version: number,
  { tags, catalog }: Profile,
  name: MemberName,
): ProfileRecord {
  const json = JSON.stringify([author, version, tags, name.service, name.host]);
  return { author, version, tags, catalog, name, json };
}

/** Indexes full names by the part behind their namespace. */
export function indexNames(fullNames: Iterable<string>): PatternIndex<string> {
  return PatternIndex.of(fullNames, fullName => fullName.slice(fullName.indexOf('\0') + 1));
}

/** The first full name that matches the handler's name within its namespace. */
export function findPattern(index: PatternIndex<string>, { namespace, name }: HandlerName): string | undefined {
  return index.find(name).find(fullName => fullName.startsWith(`${namespace}\0`));
}

/** The bodies of `have` or `want` messages. */
export function* encodeReferences(references: readonly ProfileReference[]): Iterable<Uint8Array> {
  for (let first = 0; first < references.length; first += MAX_REFERENCES) {
    const part = references.slice(first, first + MAX_REFERENCES);
    const body = Buffer.allocUnsafe(part.length * REFERENCE_BYTES);
    part.forEach(({ author, version }, i) => {
      body.write(author, i * REFERENCE_BYTES, 'hex');
      body.writeUIntBE(version, i * REFERENCE_BYTES + NODE_ID_BYTES, VERSION_BYTES);
    });
    yield body;
  }
}

/** Undefined if malformed. */
export function decodeReferences(body: Uint8Array): ProfileReference[] | undefined {
  if (body.length % REFERENCE_BYTES > 0) return undefined;
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const references: ProfileReference[] = [];
  for (let at = 0; at < bytes.length; at += REFERENCE_BYTES) {
    const author = bytes.toString('hex', at, at + NODE_ID_BYTES);
    references.push({ author, version: bytes.readUIntBE(at + NODE_ID_BYTES, VERSION_BYTES) });
  }
  return references;
}

/** One version of a member's catalog, as JSON. */
export interface Base extends ProfileReference {
  readonly catalog: Pick<Catalog, 'json'>;
}

/** The line for a catalog if the receiver has the base. */
export function encodeEdited({ json }: Catalog, { author, version, catalog }: Base): string {
  const edited = JSON.stringify({ base: [author, version], edits: findEdits(catalog.json, json) });
  return edited.length < json.length ? edited : json;
}

/** The bodies of `profiles` messages: lines of JSON, in which each catalog is followed by the members that have it. */
export function* encodeProfiles(
  records: readonly ProfileRecord[],
  lineOf = (record: ProfileRecord): string => record.catalog.json,
): Iterable<Uint8Array> {
  const byCatalog = Map.groupBy(records, record => lineOf(record));
  let text = '';
  let bytes = 0;
  for (const [catalog, members] of byCatalog) {
    for (const [i, { json: member }] of members.entries()) {
      let lines = i === 0 ? `${catalog}\n${member}\n` : `${member}\n`;
      if (bytes > 0 && bytes + Buffer.byteLength(lines) > UNICAST_EXTRA_BYTES) {
        yield Buffer.from(text);
        text = '';
        bytes = 0;
        lines = `${catalog}\n${member}\n`;
      }
      text += lines;
      bytes += Buffer.byteLength(lines);
    }
  }
  if (bytes > 0) yield Buffer.from(text);
}

/** Reads `profiles` messages, and shares equal catalogs between them. */
export class ProfileDecoder {
  private readonly catalogs = new Map<string, Catalog>();
  private parsed = 0;

  constructor(
    private readonly findBase?: (reference: ProfileReference) => Base | undefined,
    private readonly listHeld?: () => Catalog[],
  ) {}

  /** Undefined if malformed. A record whose base is unknown has the catalog of `EMPTY_PROFILE`. */
  decode(body: Uint8Array): ProfileRecord[] | undefined {
    const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
    if (this.parsed >= SWEEP_CATALOGS) this.sweep();
    const records: ProfileRecord[] = [];
    let catalog: Catalog | undefined;
    for (let start = 0, end = 0; start < bytes.length; start = end + 1) {
      end = bytes.indexOf(NEWLINE, start);
      if (end < 0) return undefined;
      const json = bytes.toString('utf8', start, end);
      if (json.startsWith('{"base":[')) catalog = this.editedCatalogOf(json);
      else if (json.startsWith('{')) catalog = this.catalogOf(json);
      else {
        const record = catalog && decodeRecord(json, catalog);
        if (record === undefined) return undefined;
        records.push(record);
      }
    }
    return records;
  }

  private sweep(): void {
    const held = new Set(this.listHeld?.());
    for (const [json, catalog] of this.catalogs) if (!held.has(catalog)) this.catalogs.delete(json);
    this.parsed = 0;
  }

  private editedCatalogOf(line: string): Catalog | undefined {
    const { base: reference, edits } = (parseJson(line) ?? {}) as Record<string, unknown>;
    if (!Array.isArray(reference)) return undefined;
    const base = this.findBase?.({ author: reference[0], version: reference[1] });
    if (base === undefined) return EMPTY_PROFILE.catalog;
    const json = applyEdits(base.catalog.json, edits, UNICAST_EXTRA_BYTES);
    return json === undefined || json.includes('\n') ? undefined : this.catalogOf(json);
  }

  private catalogOf(json: string): Catalog | undefined {
    const known = this.catalogs.get(json);
    if (known !== undefined) return known;
    const { names, patterns, interest, ...rest } = (parseJson(json) ?? {}) as Record<string, unknown>;
    if (!isStrings(names) || !isStrings(patterns)) return undefined;
    const catalog = new Catalog(names, patterns, Interest.parse(interest), parseHandling(rest), json);
    this.parsed++;
    return put(this.catalogs, json, catalog);
  }
}

function decodeRecord(json: string, catalog: Catalog): ProfileRecord | undefined {
  const fields = parseJson(json);
  if (!Array.isArray(fields)) return undefined;
  const [author, version, tags, service, host] = fields as unknown[];
  if (typeof author !== 'string' || !/^[0-9a-f]{32}$/.test(author) || !isTags(tags)) return undefined;
  if (typeof version !== 'number' || !Number.isInteger(version) || version < 0 || version >= 256 ** VERSION_BYTES) {
    return undefined;
  }
  if (typeof service !== 'string' || typeof host !== 'string') return undefined;
  return { author, version, tags: Object.freeze(tags), catalog, name: { service, host }, json };
}
