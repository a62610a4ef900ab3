import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { writeExample } from './application.mjs';
import { install, npx, run } from '../../support/package-commands.mjs';

const NEST = join('node_modules', '@nestjs', 'cli', 'bin', 'nest.js');

/** What `nest new` of Nest 11 generates, with the example imported and no configuration changed. */
export async function createStockApplication(directory, { packages, example }) {
  await npx(
    dirname(directory),
    '@nestjs/cli@11',
    'new',
    basename(directory),
    '--skip-install',
    '--skip-git',
    '-p',
    'npm',
  );
  writeExample(directory, example);
  cpSync(join(import.meta.dirname, 'stock-app'), join(directory, 'src'), { recursive: true });
  const file = join(directory, 'src', 'app.module.ts');
  const module = readFileSync(file, 'utf8').replace('imports: []', 'imports: [Example]');
  if (!module.includes('Example')) throw new Error('The generated app.module.ts has no "imports: []".');
  writeFileSync(file, `import { AppModule as Example } from './example';\n${module}`);
  await install(directory, packages);
  await run(process.execPath, [NEST, 'build'], { cwd: directory });
}

/** Runs the unit and e2e tests. Jest must exit by itself, so a leaked handle fails too. */
export async function checkJest(directory) {
  const jest = [join('node_modules', 'jest', 'bin', 'jest.js'), '--runInBand'];
  // Keeps the example away from other nodes on this machine.
  const env = { ...process.env, GWYH_BIND: '127.0.0.1:17969', GWYH_PEERS: '127.0.0.1:17969' };
  await run(process.execPath, jest, { cwd: directory, env });
  await run(process.execPath, [...jest, '--config', 'test/jest-e2e.json'], { cwd: directory, env });
}
