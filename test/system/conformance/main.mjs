// Runs the conformance suite against gwyh and nats-server, on each given Node.js and then on each given Nest.
// The versions `oldest` and `newest` are the ends of the range in package.json.
//
//   npm run test:system -- conformance [[--nest <version>]... [<path of node>...]]
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { install } from '../package/commands.mjs';

const ROOT = join(import.meta.dirname, '../../..');
const SUITE = 'test/system/conformance';
/** Tests of the features that depend on Nest's internals. */
const UNIT_TESTS = [
  'server/requests/cancellation',
  'server/handler-selection',
  'server/requests/requests',
  'options/standalone',
  'server/warnings',
].map(name => `test/unit/nest/${name}.test`);
const WITH_NATS = { CONFORMANCE_TRANSPORTS: 'GwyhModule,GwyhServer,nats' };

const { peerDependencies, devDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const ranges = peerDependencies['@nestjs/core'].split(' || ');
const ENDS = { oldest: ranges[0].replace('^', ''), newest: ranges.at(-1) };
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { nest: { type: 'string', multiple: true, default: [] } },
});

function vitest(node, cwd, paths, variables) {
  const args = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--config', `${SUITE}/vitest.config.ts`, ...paths];
  execFileSync(node, args, { cwd, env: { ...process.env, ...variables }, stdio: 'inherit' });
}

for (const node of positionals.length > 0 ? positionals : [process.execPath]) {
  console.log(`gwyh and Nest's NATS transport on Node.js ${execFileSync(node, ['--version'])}`);
  vitest(node, ROOT, [SUITE], WITH_NATS);
}

mkdirSync(join(ROOT, 'dist'), { recursive: true });
for (const version of values.nest.map(name => ENDS[name] ?? name)) {
  console.log(`Nest ${version}`);
  // Inside the checkout, so that every package that does not load Nest resolves to the installed one.
  const copy = mkdtempSync(join(ROOT, 'dist/conformance-'));
  try {
    for (const path of ['lib', 'test', 'tsconfig.json'])
      cpSync(join(ROOT, path), join(copy, path), { recursive: true });
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ private: true, type: 'module' }));
    await install(copy, [
      ...['common', 'core', 'microservices', 'platform-express', 'testing'].map(part => `@nestjs/${part}@${version}`),
      `nestjs-cls@${devDependencies['nestjs-cls']}`,
    ]);
    // Nest 11 needs another NATS driver than the installed one.
    vitest(process.execPath, copy, [SUITE, ...UNIT_TESTS], /^\D*11\./.test(version) ? {} : WITH_NATS);
  } finally {
    rmSync(copy, { recursive: true });
  }
}
