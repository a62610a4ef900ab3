// Runs applications.mjs with the packed package on Deno and Bun. See docs/contributing.md.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { install, pack } from '../../support/package-commands.mjs';

const RUNTIMES = [
  { name: 'deno', version: '2.9.10', args: ['run', '--allow-all'] },
  { name: 'bun', version: '1.5.0', args: ['run'] },
];

const cwd = mkdtempSync(join(tmpdir(), 'gwyh-runtimes-'));
process.once('exit', () => rmSync(cwd, { recursive: true, force: true }));

const { devDependencies } = JSON.parse(readFileSync(join(import.meta.dirname, '../../../package.json'), 'utf8'));
const nest = ['@nestjs/common', '@nestjs/core', '@nestjs/microservices'].map(
  name => `${name}@${devDependencies[name]}`,
);
writeFileSync(join(cwd, 'package.json'), JSON.stringify({ private: true, allowScripts: { deno: true, bun: true } }));
await install(cwd, [await pack(cwd), ...nest, ...RUNTIMES.map(({ name, version }) => `${name}@${version}`)]);
cpSync(join(import.meta.dirname, 'applications.mjs'), join(cwd, 'applications.mjs'));

// Neither runtime may check for updates or report a crash.
const env = { PATH: process.env.PATH, HOME: cwd, NO_COLOR: '1', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

for (const { name, version, args } of RUNTIMES) {
  test(`events, requests and the cache work on ${name} ${version}, and the process exits`, () => {
    const options = { cwd, env, encoding: 'utf8', timeout: 120_000 };
    const { status, stdout, stderr } = spawnSync(`node_modules/.bin/${name}`, [...args, 'applications.mjs'], options);
    assert.deepEqual({ status, stdout, stderr }, { status: 0, stdout: 'closed\n', stderr: '' });
  });
}
