import { beforeEach, describe, expect, it } from 'vitest';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { variableOf } from '../../../../lib/runtime/config/option-table.js';
import { parseZones } from '../../../../lib/runtime/config/zones.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { MemoryLogger } from '../../nest/memory-logger.js';

let logger: MemoryLogger;
beforeEach(() => void (logger = new MemoryLogger()));
const resolve = (options = {}, environment = {}) => resolveSettings({ logger, ...options }, environment);

describe('options and variables', () => {
  it.each([
    ['subscriptions', 7, ['7', ' 7\r\n', '"7"', "'7'", '+7', '7.0', '\uFEFF7']],
    ['subscriptions', undefined, ['', ' \n', '""']],
    ['detectionTimeMs', 2_010, ['2_010', '2010 MS', '2.01s']],
    ['maxMessageBytes', 2_097_152, ['2MiB', '2048Ki', '2.097152e+06']],
    ['deliverToSelf', true, ['true', 'TRUE\n', '"yes"', 'On', '1']],
    ['deliverToSelf', false, ['false', 'False', 'no', 'OFF', '0']],
    ['strategy', 'prefer-local', ['PREFER_LOCAL', 'preferLocal', '"Prefer Local"']],
    ['bind', '127.0.0.1:7', [':7', '7', 'UDP://127.0.0.1:7', 'udp://:7', '"127.0.0.1:7"\n']],
    ['bind', 'localhost', ['LocalHost']],
    ['advertise', '10.0.0.1:7', ['udp://10.0.0.1:7\n']],
    ['peers', ['a:1', 'b'], ['a:1, b,', 'a:1 b', 'a:1;b', 'a:1\r\nb\r\n', '"a:1,b"', '"a:1","b"', 'udp://a:1,,b']],
    ['peers', ['a:1', 'b'], ['["a:1", "b"]', `'["a:1","b"]'`]],
    ['peers', ['[::1]', '[fd00::2]'], ['[::1],[fd00::2]', '::1 fd00::2', '["[::1]","[fd00::2]"]']],
    ['peers', [], ['[]']],
    ['tags', { a: '1', b: 'x y' }, ['a=1,b=x y', 'a = 1\r\nb = "x y"', '"a=1","b=x y"', 'a=1\rb=x y']],
    ['tags', { a: '1,b=2', c: '3 d=4' }, [`a="1,b=2", c='3 d=4'`]],
  ])('read %s as %j', (option, clean, spellings) => {
    const expected = resolve({ [option]: clean });
    for (const text of spellings) {
      expect(resolve({ [option]: text })).toEqual(expected);
      expect(resolve({}, { [variableOf(option)]: text })).toEqual(expected);
    }
    expect(logger.lines).toEqual([]);
  });

  it.each([
    ['timeLockMs', '60.000', 'ambiguous'],
    ['timeLockMs', '60,000', 'ambiguous'],
    ['maxMessageBytes', '2MB', 'MiB'],
    ['subscriptions', '5s', 'whole number'],
    ['peers', 'tcp://a:1', 'uses UDP'],
    ['peers', 'fd00::1:7000', 'brackets'],
    ['peers', '[a:1 b]', 'host:port'],
    ['peers', "['a:1', 'b']", 'host:port'],
    ['peers', 'srv://a', 'DNS name'],
    ['bind', ':7/udp', 'host:port'],
    ['peers', 'a 7000', 'host is missing'],
    ['advertise', ':7000', 'host:port'],
    ['tags', 'role=api tier=1', 'Use commas'],
    ['tags', 'role=api;tier=1', 'Use commas'],
    ['tags', 'role=api,role=db', 'twice'],
    ['timeLockMs', 'Infinity', 'whole number'],
  ])('refuse %s of %j', (option, text, cause) => {
    expect(() => resolve({ [option]: text })).toThrow(cause);
    expect(() => resolve({}, { [variableOf(option)]: text })).toThrow(variableOf(option));
  });

  it('bind a bare port on all interfaces when there are keys', () => {
    expect(resolve({ bind: ':7', keys: 'a long passphrase' }).bind).toEqual({ host: '0.0.0.0', port: 7 });
  });

  it('take the detection time from the options first', () => {
    const both = { GWYH_DETECTION_TIME_MS: '8s', GWYH_HEARTBEAT_MISSED: '5' };
    expect(resolve({ detectionTimeMs: 600 }, both).heartbeat).toEqual({ intervalMs: 300, missed: 2 });
    expect(resolve({ heartbeat: { intervalMs: '1s' } }, both).heartbeat).toEqual({ intervalMs: 1_000, missed: 5 });
    expect(() => resolve({}, both)).toThrow(/GWYH_DETECTION_TIME_MS.*GWYH_HEARTBEAT_MISSED/);
  });
});

describe('target zones', () => {
  it.each(['eu,us', 'eu; us\n', '"eu","us"', '["eu","us"]', '[eu, us]', "['eu', 'us']"])('are read from %j', text => {
    expect(parseZones(text)).toEqual(['eu', 'us']);
  });

  it.each(['eu us', '[eu us]'])('are ambiguous in %j', text => {
    expect(() => parseZones(text)).toThrow('Use commas');
  });

  it('keep spaces in an array', () => {
    expect([parseZones(['eu west']), parseZones('["eu west"]')]).toEqual([['eu west'], ['eu west']]);
  });
});

describe('names', () => {
  it.each(['"eu"', 'eu\n', ' ', 'e\u200Bu'])('keep %j, with a warning', name => {
    expect(resolve({ zone: name, cluster: name })).toMatchObject({ zone: name, cluster: name });
    expect(logger.of('warn')).toHaveLength(2);
    expect(logger.lines.join()).toMatch(/^[ -~]+$/);
  });

  it.each(['${STAGE}', 'shop-$(STAGE)', 'undefined'])('refuse %j for the cluster, unless the code is muted', name => {
    expect(() => resolve({}, { GWYH_CLUSTER: name })).toThrow(/GWYH_CLUSTER.*placeholder.*NAME_SUSPICIOUS/);
    expect(resolve({ cluster: name, mutedWarnings: ['GWYH_CONFIG_NAME_SUSPICIOUS'] }).cluster).toBe(name);
    expect(resolve({ zone: name }).zone).toBe(name);
    expect(logger.of('warn')).toEqual([expect.stringContaining('in another zone')]);
  });

  it('keep their quotes in GWYH_ZONE but not in GWYH_CLUSTER', () => {
    expect(resolve({}, { GWYH_ZONE: '"EU"\n', GWYH_CLUSTER: '"Shop"\n' })).toMatchObject({
      zone: '"EU"',
      cluster: 'Shop',
    });
    expect(logger.lines).toEqual([expect.stringContaining('GWYH_ZONE')]);
  });
});

describe('unknown variables', () => {
  it.each([
    ['GWYH_KEY', 'GWYH_KEYS'],
    ['GWYH_KEYFILE', 'GWYH_KEYS_FILE'],
    ['GWYH_CULSTER', 'GWYH_CLUSTER'],
    ['GWYH_GRACE_PERIOD', 'GWYH_GRACE_PERIOD_MS'],
    ['GWYH_SEEDS', 'GWYH_PEERS'],
    ['GWYH_PORT', 'GWYH_BIND'],
    ['gwyh_zone', 'GWYH_ZONE'],
  ])('%s suggests %s', (name, nearest) => {
    resolve({ keys: `hex:${'5a'.repeat(32)}`, peers: [] }, { [name]: '7000' });
    expect(logger.lines).toEqual([
      `warn The environment variable "${name}" is unknown, and has no effect. Did you mean ${nearest}? [GWYH_CONFIG_UNKNOWN_VARIABLE]`,
    ]);
  });

  it.each(['GWYH_KEY', 'GWYH_KEYFILE', 'GWYH_PEER', 'GWYH_SEEDS', 'gwyh_peers'])(
    '%s fails the start of a node that lacks that setting',
    name => expect(() => resolve({}, { [name]: 'a' })).toThrow(/Did you mean GWYH_(KEYS|PEERS).*UNKNOWN_VARIABLE/),
  );

  it.each(['GWYH_KEY', 'GWYH_SEED'])('%s does not stop a test on a virtual network', name => {
    resolve({ network: new VirtualNetwork() }, { [name]: '42' });
    expect(logger.of('warn')).toEqual([expect.stringContaining(name)]);
  });

  it.each(['GWYH_KEYS_OLD', 'GWYH_PEERS_SERVICE', 'GWYH_NODES', 'GWYH_PORT'])("%s may be the application's", name => {
    resolve({}, { [name]: 'a' });
    expect(logger.of('warn')).toEqual([expect.stringContaining(name)]);
  });

  it('do not include Kubernetes service links', () => {
    const suffixes = ['PORT', 'SERVICE_HOST', 'SERVICE_PORT', 'SERVICE_PORT_GOSSIP', 'PORT_7_UDP', 'PORT_7_UDP_ADDR'];
    const names = suffixes.flatMap(suffix => [`GWYH_${suffix}`, `GWYH_PEERS_${suffix}`]);
    resolve({}, Object.fromEntries(names.map(name => [name, 'udp://10.0.0.1:7'])));
    expect(logger.lines).toEqual([]);
  });
});

describe('keys as a JSON array', () => {
  it('may follow a comment line', () => {
    expect(resolve({ keys: '# Keys\n["a long passphrase"]' }).keys.reveal()).toEqual(['a long passphrase']);
  });

  it.each([
    '["a long passphrase",]',
    '["a long passphrase"',
    "['a long passphrase']",
    '// Keys\n["a long passphrase"]',
  ])('do not become a passphrase if the syntax is wrong: %j', keys =>
    expect(() => resolve({ keys })).toThrow('not a valid JSON array'),
  );
});
