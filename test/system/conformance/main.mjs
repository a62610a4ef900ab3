// Runs the conformance suite against gwyh and nats-server, on each given Nest, or else on the installed one.
// The versions `oldest` and `newest` are the ends of the range in package.json.
//
//   npm run test:system -- conformance [--nest <version>]...
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT, SUPPORTED, withNest } from '../nest/releases.mjs';

const VITEST = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--config', 'test/vitest.config.ts'];
const WITH_NATS = { CONFORMANCE_TRANSPORTS: 'GwyhModule,GwyhServer,nats' };
const ENDS = { oldest: SUPPORTED[0], newest: SUPPORTED.at(-1) };

const { values } = parseArgs({ options: { nest: { type: 'string', multiple: true, default: [] } } });

function vitest(cwd, variables) {
  const args = [...VITEST, '--project', 'conformance'];
  execFileSync(process.execPath, args, { cwd, env: { ...process.env, ...variables }, stdio: 'inherit' });
}

if (values.nest.length === 0) vitest(ROOT, WITH_NATS);

for (const version of values.nest.map(name => ENDS[name] ?? name)) {
  console.log(`Nest ${version}`);
  // Nest 11 needs another NATS driver than the installed one.
  const variables = /^\D*11\./.test(version) ? {} : WITH_NATS;
  await withNest(version, ['lib', 'dist/lib', 'test', 'tsconfig.json'], copy => vitest(copy, variables));
}
