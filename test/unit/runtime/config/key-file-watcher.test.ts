import { rmSync, writeFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { expect, it, vi } from 'vitest';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { KeyFileWatcher } from '../../../../lib/runtime/config/key-file-watcher.js';
import { secretVolume } from '../../../support/secret-volume.js';

const [OLD, NEW] = ['a', 'b'].map(digit => `hex:${digit.repeat(64)}`);

function watch() {
  const volume = secretVolume(OLD);
  const logger = { log: vi.fn<() => unknown>(), warn: vi.fn<() => unknown>(), error: vi.fn<() => unknown>() };
  const settings = resolveSettings({ logger }, { GWYH_KEYS_FILE: volume.path });
  const rotate = vi.fn<() => unknown>(async () => {});
  let tick, onScheduled;
  const schedule = (_at, callback) => {
    tick = callback;
    onScheduled?.();
  };
  const watcher = new KeyFileWatcher(settings.keyFile, { ...settings, network: { now: () => 0, schedule } }, rotate);
  const poll = async times => {
    for (let i = 0; i < times; i++) {
      tick();
      await new Promise(resolve => (onScheduled = resolve));
    }
  };
  return { ...volume, watcher, poll, rotations: rotate.mock.calls, warnings: logger.warn.mock.calls };
}

it('applies a symlink swap once, and does not expose the keys', async () => {
  const { update, poll, rotations, warnings, watcher } = watch();
  await poll(3);
  update(`${OLD}\n${NEW}`);
  await poll(4);
  expect(rotations).toEqual([[[OLD, NEW]]]);
  expect(warnings).toEqual([]);
  expect(inspect({ ...watcher, rotateKeys: undefined }, { depth: 9 })).not.toContain('hex:');
});

it('skips a half-written file', async () => {
  const { path, poll, rotations } = watch();
  writeFileSync(path, NEW);
  await poll(1);
  writeFileSync(path, `${NEW}\n${OLD}`);
  await poll(2);
  expect(rotations).toEqual([[[NEW, OLD]]]);
});

it.each([
  ['ENOENT', undefined],
  ['empty', ''],
  ['64 hex digits', NEW.slice(0, 50)],
  ['larger than', '#'.repeat(70_000)],
  ['cannot replace all keys', '<no value>'],
])('keeps the keys, warns once and recovers: %s', async (cause, content) => {
  const { path, update, poll, rotations, warnings, watcher } = watch();
  if (content === undefined) rmSync(path);
  else update(content);
  await poll(4);
  expect([rotations, watcher.isInvalid]).toEqual([[], true]);
  expect(warnings).toEqual([[expect.stringContaining(cause)]]);
  expect(String(warnings)).not.toContain('bbbbbb');
  writeFileSync(path, `${OLD}\n"a new passphrase"`);
  await poll(2);
  expect([rotations, watcher.isInvalid]).toEqual([[[[OLD, 'a new passphrase']]], false]);
});

it('revokes all keys at once, with a warning', async () => {
  const { update, poll, rotations, warnings } = watch();
  update(NEW);
  await poll(2);
  expect(rotations).toEqual([[[NEW]]]);
  expect(warnings).toEqual([[expect.stringContaining('none of its previous keys')]]);
});

it('does not watch a file that another source overrides', () => {
  const logger = { log() {}, warn() {}, error() {} };
  expect(resolveSettings({ keys: [OLD] }, { GWYH_KEYS_FILE: 'keys' }).keyFile).toBeUndefined();
  expect(resolveSettings({ logger }, { GWYH_KEYS: OLD, GWYH_KEYS_FILE: 'keys' }).keyFile).toBeUndefined();
});
