import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { UNICAST_EXTRA_BYTES, UNICAST_KEPT_BYTES } from '../../../../lib/engine/index.js';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import {
  decodeHandlerName,
  decodeSizes,
  encodeRequest,
  handlerName,
} from '../../../../lib/runtime/messaging/messages.js';
import {
  Catalog,
  decodeReferences,
  encodeProfiles,
  encodeReferences,
  ProfileDecoder,
  profileRecord,
} from '../../../../lib/runtime/routing/directory/profile.js';
import { matchesPattern, PatternIndex } from '../../../../lib/shared/wildcards.js';

const NAME = { service: 'users', host: 'users-0' };
const OWNER = 'ab'.repeat(16);
const name = fc.string({ unit: 'grapheme', minLength: 1 });

it('reads names and profiles as written', async () => {
  const property = fc.property(
    name,
    name,
    fc.uint8Array(),
    fc.dictionary(name, name),
    (space, served, payload, tags) => {
      const service = handlerName(space, served);
      expect(decodeHandlerName(encodeRequest(service, payload), handlerName(space, `${served}x`))).toEqual(service);
      const [body] = encodeProfiles([
        profileRecord(OWNER, 7, { tags, catalog: new Catalog([service.fullName], []) }, NAME),
      ]);
      const [record] = new ProfileDecoder().decode(body);
      expect([record.author, record.version, record.tags, record.catalog.serves(service)]).toEqual([
        OWNER,
        7,
        tags,
        true,
      ]);
    },
  );
  await fc.assert(property, { seed: 1 });
});

it('splits many profiles into messages that every node accepts, and shares their catalogs', () => {
  const catalogs = [10, 60_000, 120_000].map(length => new Catalog(['x'.repeat(length)], []));
  const records = Array.from({ length: 600 }, (_, i) =>
    profileRecord(
      i.toString(16).padStart(32, '0'),
      2 ** 48 - 1 - i,
      {
        tags: { n: 'é'.repeat(i) },
        catalog: catalogs[i % 3],
      },
      NAME,
    ),
  );
  const decoder = new ProfileDecoder();
  const bodies = [...encodeProfiles(records)];
  const decoded = bodies.flatMap(body => decoder.decode(body)).sort((a, b) => b.version - a.version);
  expect(decoded).toEqual(records);
  expect(new Set(decoded.map(({ catalog }) => catalog)).size).toBe(3);
  expect(Math.max(...bodies.map(({ length }) => length))).toBeLessThanOrEqual(UNICAST_EXTRA_BYTES);

  const lists = [...encodeReferences(records)];
  expect(lists.flatMap(decodeReferences)).toEqual(records.map(({ author, version }) => ({ author, version })));
  expect(Math.max(...lists.map(({ length }) => length))).toBeLessThanOrEqual(UNICAST_KEPT_BYTES);
});

it('never throws on malformed bodies', async () => {
  const field = fc.oneof(fc.jsonValue(), fc.array(fc.string()), fc.constantFrom({}, OWNER, 1, -1, 2 ** 48));
  const catalog = fc.oneof(fc.record({ names: field, patterns: field }), fc.constant({ names: [], patterns: [''] }));
  const member = fc.oneof(field, fc.tuple(fc.constant(OWNER), field, fc.constant({})), fc.tuple(field, field, field));
  const decoder = new ProfileDecoder();
  const property = fc.property(fc.uint8Array({ maxLength: 50 }), fc.tuple(catalog, member), (body, lines) => {
    for (const decode of [decodeHandlerName, decodeSizes, decodeReferences, bytes => decoder.decode(bytes)]) {
      expect(() => decode(body)).not.toThrow();
    }
    const records = decoder.decode(Buffer.from(lines.map(line => `${JSON.stringify(line)}\n`).join(''))) ?? [];
    expect(() => [...encodeReferences(records), records[0]?.catalog.serves(handlerName('', 'a'))]).not.toThrow();
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

it.each([
  ['a.*', ['a.b', 'a.>']],
  ['a.>', ['a.b', 'a.>', 'a.b.c']],
  ['*', ['a', 'ab']],
  ['*.b.*', ['a.b.c']],
  ['a*', []],
  ['>.b', []],
])('matches %s', (pattern, matches) => {
  expect(['a', 'ab', 'a.', 'a.b', 'a.>', 'a.b.c'].filter(each => matchesPattern(pattern, each))).toEqual(matches);
});

const sourceOf = pattern => pattern.replaceAll('.', '\\.').replaceAll('*', '[^.]+').replace(/>$/, '.+');

it('finds the patterns that match a name, in the order in which they were added', async () => {
  const dotted = fc
    .array(fc.constantFrom('a', 'b', '*', '>', ''), { minLength: 1, maxLength: 4 })
    .map(t => t.join('.'));
  const property = fc.property(fc.array(dotted, { maxLength: 200, size: 'max' }), dotted, (patterns, sent) => {
    const expected = patterns.filter(pattern => new RegExp(`^${sourceOf(pattern)}$`).test(sent));
    expect(PatternIndex.of(patterns, String).find(sent)).toEqual(expected);
  });
  await fc.assert(property);
});

it.each(['role=api,q=a=b', ' role = "api", q=a=b,', '{"role":"api","q":"a=b"}'])('reads GWYH_TAGS=%s', GWYH_TAGS => {
  expect(resolveSettings({}, { GWYH_TAGS }).tags).toEqual({ role: 'api', q: 'a=b' });
});

it.each([['api'], ['=api'], ['{'], [['a']], [{ n: 1 }], [new Map()], [{ n: 'x'.repeat(5_000) }]])(
  'refuses invalid tags (%#)',
  tags => {
    expect(() => resolveSettings({ tags }, {})).toThrow(/Option "tags"/);
  },
);

it('shares the catalogs of any number of services, and forgets those that no member has', () => {
  const held = [];
  const decoder = new ProfileDecoder(undefined, () => held);
  const decode = service => {
    const [body] = encodeProfiles([profileRecord(OWNER, 1, { tags: {}, catalog: new Catalog([service], []) }, NAME)]);
    return decoder.decode(body)[0].catalog;
  };
  const replaced = decode('replaced');
  for (let i = 0; i < 300; i++) held.push(decode(`service-${i}`));
  expect(held.filter((catalog, i) => decode(`service-${i}`) !== catalog)).toEqual([]);
  expect(decode('replaced')).not.toBe(replaced);
});
