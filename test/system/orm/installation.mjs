import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { install, run } from '../../support/package-commands.mjs';

const TSC = join(import.meta.dirname, '../../../node_modules/@typescript/native/bin/tsc');
const COMPILER_OPTIONS = {
  module: 'nodenext',
  target: 'es2023',
  strict: true,
  skipLibCheck: true,
  isolatedModules: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
  rootDir: 'src',
  outDir: 'dist',
};

/** Installs a project with the tarball, and compiles its part of the application. */
export async function installProject(directory, { packages, apps }, { tarball, noCheck }) {
  const write = (file, value) => writeFileSync(join(directory, file), JSON.stringify(value));
  mkdirSync(directory, { recursive: true });
  // A folder that was kept has an earlier build.
  rmSync(join(directory, 'node_modules/nestjs-gwyh'), { recursive: true, force: true });
  write('package.json', { private: true, dependencies: packages });
  await install(directory, [tarball, '--ignore-scripts', '--prefer-offline']);
  cpSync(join(import.meta.dirname, 'app'), join(directory, 'src'), { recursive: true });
  write('tsconfig.json', {
    compilerOptions: { ...COMPILER_OPTIONS, noCheck, types: apps ? ['node'] : ['node', 'jest'] },
    include: apps ? Object.keys(apps).map(name => `src/orms/${name}.ts`) : ['src/products'],
  });
  if ('prisma' in packages) await generatePrismaClient(directory);
  await run(process.execPath, [TSC], { cwd: directory });
}

function generatePrismaClient(cwd) {
  // Prisma would otherwise check for updates, and download an engine that only migrations use.
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/usr/bin/false' };
  const args = ['node_modules/prisma/build/index.js', 'generate', '--no-hints', '--schema=src/orms/schema.prisma'];
  return run(process.execPath, args, { cwd, env });
}
