import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../support/package-commands.mjs';

/** Strict, and with the types of libraries checked as well: ours have to hold with either version of Nest's. */
const TSCONFIG = {
  compilerOptions: {
    module: 'nodenext',
    target: 'es2023',
    types: ['node'],
    strict: true,
    skipLibCheck: false,
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
    rootDir: 'src',
    outDir: 'dist',
  },
  include: ['src'],
};

/** Boots the example. The process that is told to emit does so once it is linked with the other. */
const MAIN = `
import { NestFactory } from '@nestjs/core';
import { GwyhNode } from 'nestjs-gwyh';
import { AppModule, CacheController } from './example.js';

async function bootstrap(): Promise<void> {
  const app = await NestFactory.createApplicationContext(AppModule);
  app.enableShutdownHooks();
  await app.get(GwyhNode).ready();
  console.log('ready');
  if (process.argv[2] === 'emit') app.get(CacheController).invalidate('user:42');
}

bootstrap().catch((error: unknown) => {
  console.error(error);
  process.exit(1);
});
`;

/** Compiled only: the client fits Nest's own types, with and without an event map. */
const TYPES = `
import { type ClientProxy, ClientsModule } from '@nestjs/microservices';
import { GwyhClientProxy, type GwyhEvents, type GwyhStatus } from 'nestjs-gwyh';
export { createTestCluster } from 'nestjs-gwyh/testing';

declare const plain: GwyhClientProxy;
declare const typed: GwyhClientProxy<{ a: number }>;
export const clients: ClientProxy[] = [plain, typed];
export const exact: ClientProxy<GwyhEvents, GwyhStatus> = plain;
ClientsModule.register([{ name: 'a', customClass: GwyhClientProxy }]);
plain.emit<void, number>({ cmd: 'a' }, 1);
plain.emit<string>('a').subscribe(text => text.length);

export const closeAsIn010 = (): void => plain.close();
export const closeAsIn020 = (): void | Promise<void> => plain.close();

export class Subclass extends GwyhClientProxy {
  override emit<R = void, I = unknown>(pattern: unknown, data?: I) {
    return super.emit<R, I>(pattern, data);
  }
  override close(): void {}
}
`;

/** A fresh application with the package installed and the example compiled. */
export async function createApplication(
  directory,
  { name, source, install, own, type, peers, typescript, paths, example },
) {
  mkdirSync(join(directory, 'src'), { recursive: true });
  const write = (file, text) => writeFileSync(join(directory, file), text);
  const manifest = {
    name: 'application',
    version: '1.0.0',
    private: true,
    type,
    dependencies: {
      ...peers.required,
      [name]: source,
      typescript,
      '@types/node': own['@types/node'],
    },
  };
  write('package.json', JSON.stringify(manifest));
  write('tsconfig.json', JSON.stringify({ ...TSCONFIG, compilerOptions: { ...TSCONFIG.compilerOptions, paths } }));
  write('src/types.ts', TYPES);
  writeExample(directory, example);

  await install(directory);
  const versionOf = peer => JSON.parse(readFileSync(join(directory, 'node_modules', peer, 'package.json'))).version;
  console.log(
    `  installed, with Nest ${versionOf('@nestjs/core')}, RxJS ${versionOf('rxjs')} and TypeScript ${typescript}`,
  );
  await compile(directory);
  console.log("  compiled README.md's example");
}

export async function compile(directory, ...flags) {
  await run(process.execPath, [join('node_modules', 'typescript', 'bin', 'tsc'), ...flags], { cwd: directory });
}

export function writeExample(directory, example) {
  writeFileSync(join(directory, 'src', 'example.ts'), example);
  writeFileSync(join(directory, 'src', 'main.ts'), MAIN);
}

/** Every entry point loads, and gives require() and import() the same objects. */
export async function checkEntryPoints(directory, entryPoints) {
  const program = `for (const [name, required] of ${JSON.stringify(entryPoints)}.map(name => [name, require(name)]))
    import(name).then(imported => { for (const key in imported) assert.strictEqual(required[key], imported[key]); })`;
  await run(process.execPath, ['--input-type=commonjs', '-e', program], { cwd: directory });
}
