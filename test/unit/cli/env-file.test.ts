import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { loadEnvFiles } from '../../../lib/cli/env-file.js';
import { stderr } from '../../../lib/cli/output.js';

function load(contents, environment = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'gwyh-env-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const paths = contents.map((_, i) => join(folder, `${i}.env`));
  paths.forEach((path, i) => writeFileSync(path, contents[i]));
  loadEnvFiles(paths, environment);
  return environment;
}

it.each([
  ['plain lines', 'GWYH_KEYS=base64:a+/=\nGWYH_ZONE=eu'],
  ['quotes', `GWYH_KEYS="base64:a+/="\nGWYH_ZONE='eu'\n`],
  ['CRLF', 'GWYH_KEYS="base64:a+/="\r\n\r\nGWYH_ZONE=eu\r\n'],
  ['a byte order mark', '\ufeffGWYH_KEYS=base64:a+/=\nGWYH_ZONE=eu\n'],
  ['export and spaces', 'export GWYH_KEYS=base64:a+/=\n  GWYH_ZONE = eu \n'],
  ['comments', 'GWYH_KEYS=base64:a+/= # new\nGWYH_ZONE=eu\n# GWYH_ZONE=us\n  # GWYH_ZONE=us\n  #GWYH_PEERS=a'],
  ['stray lines', 'stray\nGWYH_KEYS=base64:a+/=\n   \nGWYH_ZONE=eu\n'],
  ['other variables', 'PEM="a\nb"\nEMPTY=\nGWYH_KEYS=base64:a+/=\nQUOTE="open\nGWYH_ZONE="eu"\nPORT=1'],
  ['a space after an empty value', 'EMPTY= \nGWYH_KEYS=base64:a+/=\nGWYH_ZONE=eu'],
  ['tabs', 'GWYH_KEYS\t= base64:a+/=\nexport\tGWYH_ZONE=\teu\t'],
  ['colons', 'GWYH_KEYS: base64:a+/=\nGWYH_ZONE: "eu"'],
  ['an assignment inside a quoted value', 'GWYH_KEYS=base64:a+/=\nGWYH_ZONE=eu\nHELP="Set\nGWYH_ZONE=us\nfirst"'],
  ['a repeated variable', 'GWYH_ZONE=us\nGWYH_KEYS=base64:a+/=\nGWYH_ZONE=eu'],
])('reads only the GWYH_* variables of a file with %s', (_, text) => {
  expect(load([text])).toEqual({ GWYH_KEYS: 'base64:a+/=', GWYH_ZONE: 'eu' });
});

it('reads an empty value, and a quoted one with several lines or a #', () => {
  expect(load(['GWYH_ZONE=\nPORT=1\nGWYH_PEERS="a,\nb"\nGWYH_CLUSTER="a#b"'])).toEqual({
    GWYH_ZONE: '',
    GWYH_PEERS: 'a,\nb',
    GWYH_CLUSTER: 'a#b',
  });
});

it('does not take the next line for the value of an empty variable', () => {
  expect(load(['GWYH_CLUSTER= \nPORT=3000\n'])).toEqual({ GWYH_CLUSTER: '' });
});

it('prefers the environment to the files, and a later file to an earlier one', () => {
  const files = ['GWYH_ZONE=first\nGWYH_CLUSTER=first\nGWYH_PEERS=first\nGWYH_TAGS=first', 'GWYH_CLUSTER=second'];
  expect(load(files, { GWYH_ZONE: 'set', GWYH_TAGS: '' })).toEqual({
    GWYH_ZONE: 'set',
    GWYH_TAGS: '',
    GWYH_CLUSTER: 'second',
    GWYH_PEERS: 'first',
  });
});

it.each([
  ['has only other variables', 'PORT=1'],
  ['is in UTF-16', Buffer.from('\ufeffGWYH_ZONE=eu', 'utf16le')],
])('warns of a file that %s', (_, content) => {
  const write = vi.spyOn(stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  expect(load([content])).toEqual({});
  expect(write.mock.calls).toEqual([[expect.stringContaining('0.env" sets no GWYH_* variable')]]);
});

it('fails with the exit code for invalid usage if a file is missing', () => {
  expect(() => loadEnvFiles(['missing.env'], {})).toThrow(
    expect.objectContaining({ exitCode: 2, message: expect.stringContaining('"missing.env": ENOENT') }),
  );
});
