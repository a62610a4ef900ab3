import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { install, pack, run } from '../../support/package-commands.mjs';

const ROOT = join(import.meta.dirname, '../../..');
const DEPENDENCIES = [
  '@nestjs/common',
  '@nestjs/core',
  '@nestjs/microservices',
  '@nestjs/platform-express',
  '@types/node',
  'prom-client',
];
const compilerOptions = {
  module: 'nodenext',
  target: 'es2025',
  types: ['node'],
  rootDir: 'src',
  outDir: 'dist',
  strict: true,
  skipLibCheck: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
};

/** Builds the folder that stands in for all images. `examples` are further source files, by name. */
export async function buildImage(folder, examples) {
  cpSync(join(import.meta.dirname, 'app'), join(folder, 'src'), { recursive: true });
  for (const [name, code] of Object.entries(examples)) writeFileSync(join(folder, 'src', name), code);
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, type: 'module' }));
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));

  const { devDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const tarball = await pack(folder);
  await install(folder, [tarball, ...DEPENDENCIES.map(name => `${name}@${devDependencies[name]}`)]);
  await run(process.execPath, [join(ROOT, 'node_modules/@typescript/native/bin/tsc')], { cwd: folder });
}
