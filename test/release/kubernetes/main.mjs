// Builds the application, and runs checks.mjs in namespaces that have no route out.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { createWorkspace, start } from '../../support/package-commands.mjs';
import { buildImage } from './image.mjs';

const ROOT = join(import.meta.dirname, '../../..');
const LOGS = join(ROOT, 'dist/kubernetes');
/** The text that each control removes from the manual. */
const CONTROLS = { preStop: /^ *preStop:\n.*\n/gm, requireJoin: /requireJoin: true/g };

const { without } = parseArgs({ options: { without: { type: 'string' } } }).values;
assert.ok(without === undefined || without in CONTROLS, '--without takes preStop or requireJoin.');

const temporary = createWorkspace('kubernetes');

rmSync(LOGS, { recursive: true, force: true });
mkdirSync(LOGS, { recursive: true });
writeFileSync(join(temporary, 'kubernetes.yaml'), readManual('deployment/kubernetes.yaml'));
await buildImage(join(temporary, 'image'), {
  'main.ts': findExample('deployment.md', 'useProcessExit'),
  'health.controller.ts': findExample('deployment.md', 'class HealthController'),
  'metrics.controller.ts': findExample('monitoring.md', 'class MetricsController'),
});
process.exitCode = await runChecks();
console.log(`The logs are in ${LOGS}.`);

function readManual(file) {
  const text = readFileSync(join(ROOT, 'docs/operations', file), 'utf8');
  return without ? text.replace(CONTROLS[without], '') : text;
}

function findExample(page, text) {
  const blocks = [...readManual(page).matchAll(/^```ts\n(.*?)^```$/gms)];
  const examples = blocks.map(([, code]) => code).filter(code => code.includes(text));
  assert.equal(examples.length, 1, `${page} must have one example with "${text}".`);
  return examples[0];
}

/** When the checks or this process end, the kernel removes all processes, mounts and links of the namespaces. */
async function runChecks() {
  const unshare = ['unshare', '--net', '--mount-proc', '--pid', '--kill-child'];
  const checks = [
    process.execPath,
    '--test-reporter=spec',
    '--test-force-exit',
    join(import.meta.dirname, 'checks.mjs'),
  ];
  // With this HOME, kubectl knows no other cluster.
  const env = { PATH: process.env.PATH, HOME: temporary, LOGS, WITHOUT: without };
  const child = start('setpriv', ['--pdeathsig=KILL', ...unshare, ...checks], { cwd: temporary, env });
  child.stdout.pipe(process.stdout);
  child.stderr.pipe(process.stderr);
  const [status] = await once(child, 'close');
  return status ?? 1;
}
