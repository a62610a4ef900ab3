// Runs the tutorial and the cache guide in the project that `nest new` makes by default. See docs/contributing.md.
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { replaceInFile, TUTORIAL, writeTutorialFiles } from '../../support/tutorial.mjs';
import { startPostgres } from '../../system/orm/postgres.mjs';
import { createWorkspace, install, npx, pack, run, start } from '../../support/package-commands.mjs';

const temporary = createWorkspace('nest-new');

const project = join(temporary, 'shop');
const source = join(project, 'src');
// The pattern admits no flag.
const [, cli] = /^npx (\S+) new shop$/m.exec(TUTORIAL);
const [, nestPackages] = /^npm install (?:\S+\.tgz|nestjs-gwyh) (.+)$/m.exec(TUTORIAL);

const [tarball, postgres] = await Promise.all([pack(temporary), startPostgres(), npx(temporary, cli, 'new', 'shop')]);
await install(project, [tarball, ...nestPackages.split(' ')]);
writeTutorialFiles(source);
await buildAndCheck('tutorial.mjs');

await install(project, ['@nestjs/typeorm', 'typeorm', 'pg', 'prom-client']);
writeGuideFiles();
await buildAndCheck('cache-guide.mjs');
await postgres.stop();

/** Turns on all options of the production checklist, and `distribute`. With `verify: 1`, no read would fetch. */
function writeGuideFiles() {
  cpSync(join(import.meta.dirname, 'app'), source, { recursive: true });
  for (const name of ['product.entity.ts', 'products.service.ts'])
    cpSync(join(import.meta.dirname, '../../system/orm/app/products', name), join(source, name));
  replaceInFile(join(source, 'products.service.ts'), './product.entity', './product.entity.js');
  const revive = 'revive: plain => Object.assign(new Product(), plain)';
  replaceInFile(join(source, 'products.service.ts'), '@GwyhCached({ key: (id', `@GwyhCached({ ${revive}, key: (id`);
  const edit = (before, after) => replaceInFile(join(source, 'app.module.ts'), before, after);
  edit('@Module', "import { ShopModule } from './shop.module.js';\n@Module");
  edit('imports: [', 'imports: [ShopModule,');
  edit('GwyhModule.forRoot()', 'GwyhModule.forRoot({ requests: true })');
  edit('GwyhCacheModule.forRoot({', 'GwyhCacheModule.forRoot({ verify: 0.5, distribute: true,');
}

/** In a network namespace, the default ports are free, and no telemetry can leave the machine. */
async function buildAndCheck(file) {
  await run(process.execPath, ['node_modules/.bin/nest', 'build'], { cwd: project });
  const namespaces = ['--net', '--pid', '--kill-child', ...(process.getuid() === 0 ? [] : ['--map-root-user'])];
  const command = ['sh', '-c', 'ip link set lo up && "$@"', 'sh', process.execPath, join(import.meta.dirname, file)];
  const env = { PATH: process.env.PATH, NO_COLOR: '1', PGHOST: postgres.host, PGUSER: 'postgres' };
  const child = start('unshare', [...namespaces, ...command], { cwd: project, env });
  child.stdout.pipe(process.stdout);
  child.stderr.pipe(process.stderr);
  const [status] = await once(child, 'close');
  if (status !== 0) process.exitCode = 1;
}
