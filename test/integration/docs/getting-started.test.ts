import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OUTSIDE_TESTS, SETUP_CHECKED_MS, warningsIn } from '../../support/logged-warnings.mjs';
import { freeTcpPort } from '../../support/processes/free-ports.js';
import { transpile } from '../../support/transpile.js';
import { checkTutorialRequests, writeTutorialFiles } from '../../support/tutorial.mjs';
import { GENERATED_FILES } from './generated-files.js';
import { ROOT } from '../../repository/docs/pages.js';

const PATIENTLY = { timeout: 60_000 };

// A key of its own, so that no other node on this machine takes part.
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GWYH_'))),
  ...OUTSIDE_TESTS,
  GWYH_KEYS: `hex:${randomBytes(32).toString('hex')}`,
  GWYH_BIND: '127.0.0.1:0',
};

it('the tutorial gives the output that it shows, and logs no warning', async () => {
  const directory = writeApplication();
  const first = await startInstance(directory, '[]');
  const second = await startInstance(directory, first.address);
  const setupChecked = sleep(SETUP_CHECKED_MS);
  await vi.waitFor(async () => expect(await listMembers(first.address)).toHaveLength(2), PATIENTLY);

  await checkTutorialRequests({ 3000: first.port, 3001: second.port });
  await setupChecked;

  second.child.kill('SIGINT');
  await once(second.child, 'exit');
  expect(await listMembers(first.address)).toMatchObject([{ address: first.address }]);
  expect([first, second].flatMap(each => warningsIn(each.readLog()))).toEqual([]);
});

it('the application still passes the e2e test that "nest new" generates', async () => {
  const program = `
    import { Test } from '@nestjs/testing';
    import { AppModule } from './app.module.js';

    const module = await Test.createTestingModule({ imports: [AppModule] }).compile();
    const app = module.createNestApplication();
    await app.listen(0, '127.0.0.1');
    const response = await fetch(await app.getUrl());
    console.log(response.status, await response.text());
    await app.close();`;
  const options = { cwd: writeApplication(), env: { ...env, GWYH_PEERS: '[]', FORCE_COLOR: '0' } };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
  expect(stdout).toContain('200 Hello World!');
});

function writeApplication() {
  // Inside the package, "nestjs-gwyh" resolves to the build through "exports", as it does for users.
  const directory = mkdtempSync(join(ROOT, 'dist/getting-started-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, source] of Object.entries(GENERATED_FILES)) writeFileSync(join(directory, `${name}.ts`), source);
  writeTutorialFiles(directory);
  for (const file of readdirSync(directory))
    transpile(join(directory, file), join(directory, file.replace(/ts$/, 'js')));
  return directory;
}

async function startInstance(cwd: string, peers: string) {
  const port = await freeTcpPort();
  const child = spawn(process.execPath, ['main.js'], { cwd, env: { ...env, PORT: String(port), GWYH_PEERS: peers } });
  onTestFinished(() => void child.kill('SIGKILL'));
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (log += chunk));
  await vi.waitFor(() => expect(log).toContain('successfully started'), PATIENTLY);
  await vi.waitFor(() => fetch(`http://127.0.0.1:${port}`), PATIENTLY);
  return { child, port, readLog: () => log, address: /Listening on (\S+): cluster/.exec(log)![1] };
}

async function listMembers(seed: string) {
  const args = [join(ROOT, 'dist/lib/cli/main.js'), 'members', '--json', '--peers', seed];
  return JSON.parse((await promisify(execFile)(process.execPath, args, { env })).stdout);
}
