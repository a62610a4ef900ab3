import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { expect, it, vi } from 'vitest';
import { GwyhLoadTimeoutError } from '../../../lib/cache/index.js';
import { parseOrderingKey } from '../../../lib/runtime/messaging/ordering-key.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

const random = (seed, encoding) => createHash('sha256').update(String(seed)).digest(encoding);
const shown = key => /"(.*?)" did not/.exec(new GwyhLoadTimeoutError(key, 1).message)[1];
const TOKEN = random(0, 'hex').slice(0, 32);

it.each([
  ['hex', seed => random(seed, 'hex')],
  ['16 characters', seed => random(seed, 'hex').slice(0, 16)],
  ['base64', seed => random(seed, 'base64')],
  ['URL-encoded base64', seed => encodeURIComponent(random(seed, 'base64'))],
  ['Nano ID', seed => random(seed, 'base64url').slice(0, 21)],
  ['UUID', seed => random(seed, 'hex').replace(/(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5')],
  ['JWT', seed => `eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOjd9.${random(seed, 'base64url')}`],
])('a message masks a token (%s), and keeps keys apart', (_name, create) => {
  const tokens = Array.from({ length: 200 }, (_, seed) => create(seed));
  for (const prefix of ['', 'session:', 'user_', '/reset/', '/me?']) {
    const keys = tokens.map(token => shown(prefix + token));
    expect(keys.filter((key, i) => !key.startsWith(prefix) || key.includes(tokens[i].slice(-8)))).toEqual([]);
    expect(new Set(keys).size).toBe(tokens.length);
  }
});

it('a GwyhLoadTimeoutError has the whole key, but does not print it', () => {
  const error = new GwyhLoadTimeoutError(TOKEN, 1);
  expect(error.key).toBe(TOKEN);
  expect(inspect(error) + JSON.stringify(error)).not.toContain(TOKEN);
});

it('the warning of a failed refresh masks a token in its cause', async () => {
  const { a, warnings } = await startPair({ ttlMs: 1, staleMs: Infinity });
  await a.wrap(`session:${TOKEN}`, () => 1);
  await sleep(5);
  await a.wrap(`session:${TOKEN}`, () => Promise.reject(new Error(`Query failed with ${TOKEN}`)));
  await vi.waitFor(() => expect(warnings).toEqual([expect.stringMatching(/session:.*Query failed/)]));
  expect(warnings[0]).not.toContain(TOKEN);
});

it('the error for an invalid tag or ordering key masks its token', async () => {
  const { a } = await startPair();
  await expect(a.wrap('k', () => 1, { tags: TOKEN })).rejects.toThrow(shown(TOKEN));
  expect(() => parseOrderingKey(TOKEN.repeat(5))).toThrow(shown(TOKEN.repeat(5)));
});
