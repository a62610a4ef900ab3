import { describe, expect, it } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { MAX_PARSED_LENGTH } from '../../../../lib/shared/text-size.js';
import { parseBind, parsePeers } from '../../../../lib/runtime/config/addresses.js';
import { optionParsers, parseOptions } from '../../../../lib/runtime/config/library-options.js';
import { maxDatagramBytes, resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { findMistake, isTypoOf, nearestName, unquote } from '../../../../lib/runtime/config/spelling.js';
import { parseTags } from '../../../../lib/runtime/config/tags.js';
import { parseZones, ZoneSpellings } from '../../../../lib/runtime/config/zones.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';
import { MemoryLogger } from '../../nest/memory-logger.js';

const keys = [`hex:${'0f'.repeat(32)}`];
const tooLong = text => text.padEnd(MAX_PARSED_LENGTH + 1);

function warningsOf(options, environment = {}) {
  const logger = new MemoryLogger();
  resolveSettings({ logger, ...options }, environment);
  return logger.lines;
}

describe("a library's options", () => {
  const table = { ...optionParsers, integer: optionParsers.integer(1, 3) };

  it.each([
    ['delay', 0, 0],
    ['delay', 2 ** 31 - 1, 2 ** 31 - 1],
    ['timeout', '1.5min', 90_000],
    ['lifetime', 'infinity', Infinity],
    ['integer', '3', 3],
    ['string', ' a ', ' a '],
  ])('read the %s %j', (name, value, expected) => {
    expect(parseOptions({ [name]: value, unknown: '' }, table)).toStrictEqual({ [name]: expected });
  });

  it.each([
    [{ delay: -1 }, /"delay".*Accepted units: ms, s/],
    [{ delay: 2 ** 31 }, /"delay"/],
    [{ delay: true }, /"delay"/],
    [{ timeout: 0 }, /"timeout"/],
    [{ timeout: 2 ** 31 }, /"timeout"/],
    [{ lifetime: 0 }, /"lifetime"/],
    [{ integer: 4 }, /from 1 to 3\.$/],
    [{ boolean: ['true'] }, /true or false/],
    [{ string: 1 }, /use a string/],
    [{ toString: 1 }, /no such option/],
    [null, /an object with any of boolean, delay/],
    [['delay'], /an object with any of/],
    ['delay', /an object with any of/],
  ])('refuse %j', (options, message) => {
    expect(() => parseOptions(options, table)).toThrow(message);
  });
});

describe("a node's options", () => {
  it.each([
    [null, /"options" is invalid: use an object/],
    ['zone', /"options" is invalid: use an object/],
    [['zone'], /"options" is invalid: use { bind, keys/],
    [{ heartbeat: [1_000] }, /"heartbeat" is invalid: use { intervalMs, missed }/],
    [{ strategy: 1 }, /use one of/],
    [{ observer: 'maybe' }, /"observer".*true or false/],
    [{ mutedWarnings: [1] }, /list of warning codes/],
    [{ mutedWarnings: true }, /list of warning codes/],
    [{ peers: 'srv:a.test:53' }, /DNS name without a port/],
    [{ tags: 'role' }, /object of strings/],
    [{ tags: ['api'] }, /object of strings/],
    [{ tags: { '': 'api' } }, /object of strings/],
    [{ tags: { tier: 1 } }, /object of strings/],
  ])('refuse %j', (options, message) => {
    expect(() => resolveSettings(options, {})).toThrow(message);
  });

  it.each([
    [{ keys }, true],
    [{ keys, bind: 7 }, true],
    [{ keys, bind: '0.0.0.0:7' }, false],
    [{ keys, network: new VirtualNetwork() }, false],
  ])('leave the address family open only for all interfaces of this machine: %#', (options, expected) => {
    expect(resolveSettings(options, {}).isFamilyFlexible).toBe(expected);
  });

  it('allow large datagrams by default only with offloading', () => {
    const [offloaded, plain] = [true, false].map(isActive => maxDatagramBytes({}, { offload: { isActive } }));
    expect([offloaded > 1_500, plain < 1_500, maxDatagramBytes({}, undefined)]).toEqual([true, true, plain]);
    expect(maxDatagramBytes({ maxDatagramBytes: 1_300 }, { offload: { isActive: true } })).toBe(1_300);
  });

  it('name the variable of the interval that contradicts the detection time', () => {
    const environment = { GWYH_DETECTION_TIME_MS: '8s', GWYH_HEARTBEAT_INTERVAL_MS: '1s' };
    expect(() => resolveSettings({}, environment)).toThrow('"GWYH_HEARTBEAT_INTERVAL_MS" also sets');
  });

  it.each([
    [{ GWYH_TYPO: '' }, []],
    [{ GWYH_ZONE: 'a', gwyh_zone: 'a' }, []],
    [{ GWYH_XYZZY: 'udp://a' }, ['Known variables: GWYH_']],
    [{ GWYH_MUTED_WARNINGS: '"GWYH_CONFIG_UNKNOWN_VARIABLE, "', GWYH_XYZZY: '1' }, []],
    [{ GWYH_MUTED_WARNINGS: 'config_unknown_variable' }, ['Did you mean GWYH_CONFIG_UNKNOWN_VARIABLE?']],
    [{ GWYH_MUTED_WARNINGS: '["GWYH_X1", "GWYH_X2", "GWYH_X1"]' }, ['"GWYH_X1"', 'Copy the code']],
  ])('with the variables %j warn of %j', (environment, lines) => {
    expect(warningsOf({}, environment)).toEqual(lines.map(line => expect.stringContaining(line)));
  });
});

it('text beyond the length limit is not parsed', () => {
  expect(() => resolveSettings({ peers: tooLong('a') }, {})).toThrow(`at most ${MAX_PARSED_LENGTH} characters`);
  expect(() => parseTags(tooLong('a=1'), 'tags')).toThrow('at most 4096 bytes');
  expect(() => parseZones(tooLong('eu,'))).toThrow('1 to 8 names');
  expect(() => optionParsers.delay(tooLong('1'), 'delay')).toThrow('use milliseconds');
  expect(unquote(tooLong('"a"')).length).toBe(MAX_PARSED_LENGTH + 1);
});

describe('addresses', () => {
  it('take a number for a port, and the text "0" for a host', () => {
    expect([0, '0'].map(value => parseBind(value, 'bind', 'any'))).toEqual([
      { host: 'any', port: 0 },
      { host: '0', port: 6969 },
    ]);
  });

  it.each([
    ['srv:_gossip._udp.shop.test', { name: 'srv:_gossip._udp.shop.test' }],
    ['"SRV:shop.test"', { name: 'srv:shop.test' }],
    ['srv:7000', { host: 'srv', port: 7_000 }],
    [':7000', { host: '127.0.0.1', port: 7_000 }],
  ])('read the peer %s', (text, seed) => {
    expect(parsePeers(text, 'peers')).toMatchObject([seed]);
  });

  it('from a function are validated at each lookup', async () => {
    const [seed] = parsePeers(async signal => signal.answer, 'peers');
    expect(await seed.list(undefined, { answer: 'a:1' })).toEqual([{ host: 'a', port: 1 }]);
    await expect(seed.list(undefined, { answer: ['a:1', 2] })).rejects.toThrow('"peers()[1]"');
  });
});

describe('tags', () => {
  it.each([{ role: 'a=b' }, '{"role":"a=b"}', '"role=a=b", ,'])('are a frozen copy of %j', value => {
    const tags = parseTags(value, 'tags');
    expect([tags, Object.isFrozen(tags), tags === value]).toEqual([{ role: 'a=b' }, true, false]);
  });

  it('may have 4,096 bytes as JSON', () => {
    const value = 'é'.repeat((4_096 - '{"a":""}'.length) / 2);
    expect(parseTags({ a: value }, 'tags').a).toBe(value);
    expect(() => parseTags({ ab: value }, 'tags')).toThrow('at most 4096 bytes');
  });
});

describe('zones', () => {
  it.each([[[]], [[...'abcdefghi']], [['']], [[1]], [['é'.repeat(33)]], [{ length: 1 }]])('refuse %j', zones => {
    expect(() => parseZones(zones)).toThrow('1 to 8 names of 1 to 64 bytes');
  });

  it('may be eight, and end with a comma', () => {
    expect(parseZones('a,b,c,d,e,f,g,h,')).toEqual([...'abcdefgh']);
  });

  it.each([
    [['eu', 'us', 'eu'], []],
    [
      ['eu', 'EU', 'EU', '"eu"', 'ｅｕ'],
      ['"eu" and "EU"', '"eu" and', '"eu" and'],
    ],
    [[...Array.from({ length: 255 }, (_, i) => `z${i}`), 'Z1', 'Z2'], ['"z1" and "Z1"']],
  ])('draw one warning for each other spelling, among the first 256: %#', (zones, lines) => {
    const logger = new MemoryLogger();
    const spellings = new ZoneSpellings(new Log(logger, []));
    for (const zone of zones) spellings.note(zone);
    expect(logger.lines).toEqual(lines.map(line => expect.stringContaining(line)));
  });
});

describe('a misspelled name', () => {
  it.each([
    ['bont', 'bind'],
    ['bost', undefined],
    ['clus1234', 'cluster'],
    ['myOwnCluster', 'cluster'],
    ['zones', 'zones'],
    [`${'x'.repeat(256)}cluster`, undefined],
  ])('is matched with the nearest known one: %#', (typed, nearest) => {
    expect(nearestName(typed, ['bind', 'cluster', 'zone', 'zones'])).toBe(nearest);
  });

  it.each([
    ['SEIRTERX_AM', true],
    ['maxRetr', false],
    ['maxRetri', true],
    ['maxRetriesMs', true],
    ['minRetried', false],
  ])('%s is a typo of maxRetries: %s', (typed, expected) => {
    expect(isTypoOf('maxRetries', typed)).toBe(expected);
  });

  it('has no mistake if it is plain text', () => {
    expect(['eu-west', '"$ZONE"'].map(findMistake)).toEqual([undefined, expect.stringContaining('placeholder')]);
  });
});
