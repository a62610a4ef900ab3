import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, it, onTestFinished, vi } from 'vitest';
import { describeProject } from '../../../../../lib/runtime/requests/status/project-warning.js';

/** Fails as the permission model does for a path outside the application. */
function denyFiles() {
  const spies = ['existsSync', 'readFileSync'].map(name =>
    vi.spyOn(fs, name).mockImplementation(() => {
      throw Object.assign(new Error('Access to this API has been restricted'), { code: 'ERR_ACCESS_DENIED' });
    }),
  );
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
}

it('a project whose folders may not be read is named after its working directory', () => {
  denyFiles();
  expect(describeProject('/srv/shop')).toBe('/srv/shop');
});

it("a drive letter's case does not make two projects", () => {
  denyFiles();
  expect(['z:\\app', 'Z:\\app'].map(describeProject)).toEqual(['Z:\\app', 'Z:\\app']);
});
