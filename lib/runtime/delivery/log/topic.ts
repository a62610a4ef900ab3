import { describeValue } from '../../base/errors.js';
import { parseJson } from '../../base/parse-json.js';
import { isStrings, type LaneInterest } from '../../directory/interest.js';
import { zoneOfChannel } from '../../events/channel.js';

/** A late cache invalidation means stale reads. */
const URGENT_LANE = zoneOfChannel('gwyh.cache');

/** A longer pattern is routed like a message without one. */
const MAX_PATTERN_LENGTH = 1_024;

/** Topics in a table of positions. */
const MAX_POSITIONS = 1_024;

/** What decides who gets a message. */
export class Topic {
  readonly pattern: string | undefined;
  private json: string | undefined;
  private encoded: Buffer | undefined;

  constructor(
    readonly lane: string,
    pattern?: string,
    readonly zones?: readonly string[],
  ) {
    this.pattern = pattern !== undefined && pattern.length <= MAX_PATTERN_LENGTH ? pattern : undefined;
  }

  /** Undefined if malformed. */
  static parse(key: string): Topic | undefined {
    if (key.length > 8 * MAX_PATTERN_LENGTH) return undefined;
    const fields = parseJson(key);
    const [lane, pattern, zones] = Array.isArray(fields) ? (fields as unknown[]) : [];
    if (typeof lane !== 'string' || (zones !== undefined && !isStrings(zones))) return undefined;
    return new Topic(lane, typeof pattern === 'string' ? pattern : undefined, zones);
  }

  /** The form on the wire. */
  get key(): string {
    const { lane, pattern, zones } = this;
    return (this.json ??= JSON.stringify(zones === undefined ? [lane, pattern] : [lane, pattern, zones]));
  }

  /** Tells the topics of one lane apart, and is cheaper than `key` if patterns contain ids. */
  get id(): string {
    return this.zones === undefined && this.pattern !== undefined && this.pattern[0] !== '[' ? this.pattern : this.key;
  }

  describe(): string {
    const { lane, pattern } = this;
    if (pattern !== undefined) return describeValue(pattern);
    return lane === '' ? 'broadcasts' : `channel ${describeValue(lane.slice(lane.indexOf(':') + 1))}`;
  }

  get isUrgent(): boolean {
    return this.lane === URGENT_LANE;
  }

  get bytes(): Buffer {
    return (this.encoded ??= Buffer.from(this.key));
  }

  isFor(interest: LaneInterest | undefined, zone: string): boolean {
    return interest?.matches(this.pattern) === true && this.zones?.includes(zone) !== false;
  }
}

/** The last event of a topic, and when it was emitted, in monotonic ms. */
export interface Position {
  readonly topic: Topic;
  sequence: number;
  at: number;
}

/** How far each topic of one emitter's lane goes. */
export class Positions {
  /** Whether the position without a pattern also stands for older topics. */
  isMerged = false;
  private readonly byKey = new Map<string, Position>();

  get all(): Position[] {
    return [...this.byKey.values()];
  }

  record(topic: Topic, sequence: number, at: number): void {
    const position = this.byKey.get(topic.id);
    if (position !== undefined) {
      position.sequence = Math.max(position.sequence, sequence);
      position.at = Math.max(position.at, at);
      return;
    }
    this.byKey.set(topic.id, { topic, sequence, at });
    if (this.byKey.size <= MAX_POSITIONS) return;
    // The older half becomes one position that concerns every listener, which errs towards reporting.
    this.isMerged = true;
    const anything = new Topic(topic.lane);
    const older = this.all.sort((a, b) => a.sequence - b.sequence).slice(0, MAX_POSITIONS / 2);
    for (const each of older) this.byKey.delete(each.topic.id);
    this.record(anything, older.at(-1)!.sequence, older.at(-1)!.at);
  }

  for(interest: LaneInterest | undefined, zone: string): Position[] {
    return this.all.filter(({ topic }) => topic.isFor(interest, zone));
  }
}
