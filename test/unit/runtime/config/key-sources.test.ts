import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { keyFilePath, parseKeys, reloadKeyFile, resolveKeys } from '../../../../lib/runtime/config/key-sources.js';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { MemoryLogger } from '../../nest/memory-logger.js';

const DIGITS = 'c7'.repeat(32);
const BASE64 = Buffer.alloc(32, 9).toString('base64');
const A = `hex:${DIGITS}`;
const B = `base64:${BASE64}`;

const directory = mkdtempSync(join(tmpdir(), 'gwyh-keys-'));
afterAll(() => rmSync(directory, { recursive: true }));
let logger: MemoryLogger;
beforeEach(() => void (logger = new MemoryLogger()));

const fromVariables = (environment = {}) => resolveKeys(undefined, environment, new Log(logger, []));

function fromFile(content: string | Buffer) {
  writeFileSync(join(directory, 'keys'), content);
  return fromVariables({ GWYH_KEYS_FILE: join(directory, 'keys') });
}

it.each([`${A},${B}\n`, `${A}, ${B},`, `${A}\r\n${B}\r\n`, `${A};${B}`, `hex: ${DIGITS} ${B}`])(
  'every source reads raw key list %#',
  text => {
    const results = [
      parseKeys(text, new Log(logger, [])),
      parseKeys([text], new Log(logger, [])),
      fromVariables({ GWYH_KEYS: text }),
      fromFile(text),
    ];
    for (const keys of results) expect(keys).toEqual([A, B]);
    expect(logger.lines).toEqual([]);
  },
);

describe('an odd passphrase keeps its meaning', () => {
  it.each([
    ['quote', `"${A}"`],
    ['JSON', `["${A}"]`],
    ['"hex:" prefix', DIGITS],
    ['"base64:" prefix', BASE64],
    ['lowercase', `Base64:${BASE64}`],
    ['placeholder', 'k7$(Qm)x2Lp9#vR4tZ8w'],
  ])('with a warning that mentions %s', (cause, text) => {
    expect(parseKeys([text], new Log(logger, []))).toEqual([text]);
    expect(fromVariables({ GWYH_KEYS: text })).toEqual([text]);
    expect(logger.of('warn')).toEqual([expect.stringContaining(cause), expect.stringContaining(cause)]);
    expect(logger.lines.join()).not.toContain(text);
  });

  it.each(['a long passphrase\n', ` ${A}`, `HEX:${DIGITS}\n`])('including whitespace in an array: %j', text => {
    expect(parseKeys([text], new Log(logger, []))).toEqual([text]);
    expect(logger.of('warn')).toEqual([expect.stringContaining('whitespace')]);
  });
});

describe('a guessable key', () => {
  it.each([
    ['too short', 'k3f9x2m7q1w8z5v'],
    ['placeholder', 'changeme'],
    ['placeholder', 'your-secret-key-here'],
    ['placeholder', 'CHANGE_ME_IN_PRODUCTION'],
    ['placeholder', '${SHOP_CLUSTER_SECRET}'],
    ['placeholder', 'shop-${CLUSTER_SECRET}'],
    ['placeholder', '"$SHOP_CLUSTER_SECRET"'],
    ['placeholder', '$(cat /run/secrets/keys)'],
    ['placeholder', '{{ .Values.gossip.key }}'],
    ['placeholder', '<output of keygen>'],
    ['placeholder', '[object Promise]'],
    ['file path', '/run/secrets/gwyh-keys'],
    ['file path', '/data/shop/secret'],
    ['file path', '/etc/Shop2/secret'],
    ['file path', './config/cluster.key'],
    ['file path', 'C:\\ProgramData\\shop\\keys'],
    ['reference', 'op://shop/gossip/key'],
    ['reference', 'vault:secret/gwyh#key'],
    ['reference', 'projects/shop/secrets/gossip/versions/1'],
  ])('is refused from every source, and not quoted: %s (%j)', async (cause, text) => {
    const uses = [
      () => new GwyhNode({ keys: [A, text] }),
      () => new GwyhNode({ keys: [A] }).rotateKeys([text]),
      () => fromVariables({ GWYH_KEYS: text }),
      () => fromFile(text),
    ];
    for (const use of uses) {
      const error = await (async () => use())().catch(inspect);
      expect(error).toMatch(new RegExp(`${cause}.*can be guessed.*keygen`));
      expect(error).not.toContain(text);
    }
  });

  it.each(['base64', 'base64url', 'hex'])('is never found in random %s of 16 characters or more', encoding => {
    for (let i = 0; i < 5_000; i++) {
      const digest = createHash('sha256').update(String(i)).digest(encoding);
      const text = digest.slice(0, 16 + (i % 17));
      // A leading slash is what makes Base64 look like a path.
      const keys = [text, `/${text.slice(1)}`].slice(0, encoding === 'base64' ? 2 : 1);
      expect(parseKeys(keys, new Log(logger, []))).toEqual(keys);
    }
    expect(logger.lines).toEqual([]);
  });
});

describe('a key file', () => {
  it.each([
    ['comments', `# current\n${A}\n\n#${A}\n${B}`],
    ['quotes and capitals', `"HEX:${DIGITS}"\n 'BASE64:${BASE64}'`],
    ['JSON', JSON.stringify([A, B], null, 2)],
    ['a byte order mark', `\uFEFF${A}\r${B}`],
    ['UTF-16', Buffer.from(`\uFEFF${A}\r\n${B}`, 'utf16le')],
  ])('may contain %s', (_, content) => expect(fromFile(content)).toEqual([A, B]));

  it('may contain passphrases', () => {
    expect(fromFile('a long passphrase\n')).toEqual(['a long passphrase']);
    expect(fromFile(`${A}\n"a long passphrase"\n`)).toEqual([A, 'a long passphrase']);
  });

  it.each([
    ['has a comma', 'first the tea, then the milk'],
    ['empty', '\n'],
    ['line 1 is not', `Production keys\n${A}`],
    ['text before the key', `GWYH_KEYS=${A}`],
    ['not UTF-8', Buffer.alloc(32, 0xc7)],
    ['larger than', 'x'.repeat(70_000)],
  ])('is refused with "%s"', (cause, content) => expect(() => fromFile(content)).toThrow(cause));

  it('must exist, unless GWYH_KEYS is set', () => {
    const GWYH_KEYS_FILE = './missing.keys';
    expect(() => fromVariables({ GWYH_KEYS_FILE })).toThrow(/missing\.keys.*ENOENT/);
    expect(fromVariables({ GWYH_KEYS_FILE, GWYH_KEYS: A })).toEqual([A]);
    expect(logger.of('warn')).toEqual([expect.stringContaining('the keys in GWYH_KEYS_FILE are ignored')]);
  });

  it('may have been copied into GWYH_KEYS by a start script', () => {
    const GWYH_KEYS_FILE = join(directory, 'copied');
    writeFileSync(GWYH_KEYS_FILE, `${A}\n${B}\n`);
    expect(fromVariables({ GWYH_KEYS_FILE, GWYH_KEYS: `${A},${B}` })).toEqual([A, B]);
  });

  it('fails the start if GWYH_KEYS hides other keys in it, unless that is muted', () => {
    const environment = { GWYH_KEYS: A, GWYH_KEYS_FILE: join(directory, 'rotated') };
    writeFileSync(environment.GWYH_KEYS_FILE, B);
    expect(() => resolveSettings({}, environment)).toThrow(/Set only one of the two.*GWYH_CONFIG_KEY_FILE_IGNORED/);
    expect(resolveSettings({ mutedWarnings: ['GWYH_CONFIG_KEY_FILE_IGNORED'] }, environment).keys.reveal()).toEqual([
      A,
    ]);
  });
});

it.each(['GWYH_KEYS_FILE', 'GWYH_ZONE', 'GWYH_PEERS', 'GWYH_STRATEGY'])(
  'a key put in %s is not in the error',
  async name => {
    const error = await (async () => resolveSettings({}, { [name]: A }))().catch(inspect);
    expect(error).toContain(name);
    expect(error).not.toContain(DIGITS);
  },
);

it('a key file may be big-endian UTF-16, have 65,536 bytes, and be named in quotes', () => {
  expect(fromFile(Buffer.from(`\uFEFF${A}`, 'utf16le').swap16())).toEqual([A]);
  expect(fromFile(A.padEnd(65_536))).toEqual([A]);
  const GWYH_KEYS_FILE = `"${join(directory, 'keys')}"`;
  expect(fromVariables({ GWYH_KEYS_FILE })).toEqual([A]);
  expect(keyFilePath(null, { GWYH_KEYS_FILE, GWYH_KEYS: ' ' })).toBe(join(directory, 'keys'));
});

it('a reload reports a folder, and does not repeat the warnings of the start', async () => {
  await expect(reloadKeyFile(directory)).rejects.toThrow('EISDIR');
  fromFile(DIGITS);
  expect([await reloadKeyFile(join(directory, 'keys')), logger.lines.length]).toEqual([[DIGITS], 1]);
});

it.each([
  ['$KEY', 'the key looks like a placeholder'],
  ['seven77', 'the key is too short'],
  [`${A},hex:00`, '64 hex digits'],
])('the entry %j is refused with its cause', (entry, cause) => {
  expect(() => parseKeys([entry], new Log(logger, []))).toThrow(cause);
});

it.each([`key=hex:${DIGITS}`, 'HEX:123456789abc'])('the passphrase %j is taken for a misspelled raw key', entry => {
  parseKeys([entry], new Log(logger, []));
  expect(logger.lines).toEqual([expect.stringContaining('does not start with lowercase')]);
});
