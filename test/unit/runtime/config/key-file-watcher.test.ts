import { rmSync, writeFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { describe, expect, it, vi } from 'vitest';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { ShutdownState } from '../../../../lib/runtime/base/shutdown-state.js';
import { KeyFileWatcher } from '../../../../lib/runtime/config/key-file-watcher.js';
import { Secret } from '../../../../lib/runtime/config/secret.js';
import { secretVolume } from '../../../support/secret-volume.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';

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
  const shutdown = new ShutdownState(0);
  const watcher = new KeyFileWatcher(settings.keyFile, settings, { now: () => 0, schedule }, shutdown, rotate);
  const poll = async times => {
    for (let i = 0; i < times; i++) {
      tick();
      await new Promise(resolve => (onScheduled = resolve));
    }
  };
  return { ...volume, watcher, poll, rotate, rotations: rotate.mock.calls, warnings: logger.warn.mock.calls };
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
  ['looks like a placeholder', '<no value>'],
  ['cannot replace all keys', 'Error: permission denied'],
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

it('reports a failed rotation, and tries the same keys again after the next change', async () => {
  const { update, poll, rotate, rotations, warnings, watcher } = watch();
  rotate.mockRejectedValueOnce(new Error('Out of memory.'));
  update(`${OLD}\n${NEW}`);
  await poll(3);
  expect([watcher.isInvalid, warnings]).toEqual([true, [[expect.stringContaining('stay in use. Out of memory.')]]]);
  for (const content of [OLD, `${OLD}\n${NEW}`, OLD]) {
    update(content);
    await poll(2);
  }
  expect(rotations.flat()).toEqual([[OLD, NEW], [OLD, NEW], [OLD]]);
});

/** `tick()` begins the read that is due. */
function watchWith(rotate) {
  const { path, update } = secretVolume(OLD);
  const [timers, warnings] = [new Map(), []];
  const schedule = (at, callback) => {
    timers.set(callback, at);
    return () => timers.delete(callback);
  };
  const settings = { keys: new Secret([OLD]), logger: { warn: code => warnings.push(code) } };
  const shutdown = new ShutdownState(0);
  let now = 5;
  const scheduler = new Scheduler({ now: () => now, schedule });
  void new KeyFileWatcher(path, settings, scheduler, shutdown, rotate);
  update(`${OLD}\n${NEW}`);
  const tick = () => {
    const [[callback, at]] = timers;
    now = at;
    timers.clear();
    callback();
  };
  const close = () => {
    shutdown.enter('closing', 5);
    scheduler.stop();
  };
  return { close, timers, warnings, tick };
}

describe('the watcher of a closing node', () => {
  it('cancels its next read', () => {
    const { close, timers } = watchWith(async () => {});
    expect([...timers.values()]).toEqual([1_005]);
    close();
    expect(timers.size).toBe(0);
  });

  it('neither warns of a rotation that fails meanwhile, nor reads again', async () => {
    let fail;
    const { close, timers, warnings, tick } = watchWith(() => new Promise((_, reject) => (fail = reject)));
    tick();
    while (timers.size === 0) await setImmediate();
    tick();
    const isRotating = () => fail !== undefined;
    while (!isRotating()) await setImmediate();
    close();
    fail(new Error('The node is closed.'));
    await setImmediate();
    expect([warnings, timers.size]).toEqual([[], 0]);
  });
});
