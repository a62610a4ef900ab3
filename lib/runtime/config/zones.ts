import { MAX_SCOPE_ZONES, MAX_ZONE_BYTES } from '../../engine/index.js';
import { describeValue, fitsBytes, GwyhOptionsError, type Log, MAX_PARSED_LENGTH } from '../../shared/index.js';
import { splitList, unquote } from './spelling.js';

const SPACE_FIX = 'a space could separate zones or belong to a name. Use commas, or an array for names with spaces.';

/** Validates the target zones of a broadcast. Array entries are used verbatim. */
export function parseZones(value: unknown): readonly string[] {
  const zones =
    typeof value === 'string' && value.length <= MAX_PARSED_LENGTH ? splitList('zones', value, /\s/, SPACE_FIX) : value;
  if (Array.isArray(zones) && zones.length >= 1 && zones.length <= MAX_SCOPE_ZONES && zones.every(isZone)) return zones;
  const fix = `use 1 to ${MAX_SCOPE_ZONES} names of 1 to ${MAX_ZONE_BYTES} bytes of UTF-8.`;
  throw new GwyhOptionsError('zones', value, fix);
}

function isZone(zone: unknown): zone is string {
  return typeof zone === 'string' && zone !== '' && fitsBytes(zone, MAX_ZONE_BYTES);
}

const MAX_TRACKED_ZONES = 256;

/** Warns once about each zone name that looks like another spelling of one seen before. */
export class ZoneSpellings {
  private readonly seen = new Set<string>();
  private readonly firstSpellings = new Map<string, string>();

  constructor(private readonly logger: Log) {}

  note(zone: string): void {
    if (this.seen.has(zone) || this.seen.size >= MAX_TRACKED_ZONES) return;
    this.seen.add(zone);
    const folded = unquote(zone).normalize('NFKC').toLowerCase();
    const first = this.firstSpellings.getOrInsert(folded, zone);
    if (first === zone) return;
    this.logger.warn(
      'GWYH_CONFIG_ZONE_SPELLING',
      `Zones ${describeValue(first)} and ${describeValue(zone)} differ only in case, quotes, whitespace or Unicode ` +
        'form, but are separate zones: events sent to one are not handled in the other. Use one spelling everywhere.',
    );
  }
}
