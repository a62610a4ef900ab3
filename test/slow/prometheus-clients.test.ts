import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../repository/docs/pages.js';

/** An application with the built package. A copy of prom-client stands in for its successor. */
function install(clients) {
  const folder = mkdtempSync(join(tmpdir(), 'gwyh-metrics-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const modules = join(folder, 'node_modules');
  const linkDependencies = manifest => {
    for (const name of Object.keys(JSON.parse(readFileSync(join(ROOT, manifest), 'utf8')).dependencies)) {
      mkdirSync(dirname(join(modules, name)), { recursive: true });
      symlinkSync(realpathSync(join(ROOT, 'node_modules', name)), join(modules, name), 'junction');
    }
  };
  linkDependencies('package.json');
  linkDependencies('node_modules/prom-client/package.json');
  for (const path of ['package.json', 'dist/lib']) {
    cpSync(join(ROOT, path), join(modules, 'nestjs-gwyh', path), { recursive: true });
  }
  for (const name of clients) cpSync(join(ROOT, 'node_modules/prom-client'), join(modules, name), { recursive: true });
  return folder;
}

it.each([
  [['prom-client'], 'true'],
  [['@prometheus-io/client'], 'true'],
  [['prom-client', '@prometheus-io/client'], 'true,true'],
  [[], expect.stringMatching(/"registry".*install "@prometheus-io\/client" or "prom-client"/)],
])('without a registry, the metrics go to the global one of each client of %j', (clients, expected) => {
  const program = `
    import { GwyhNode } from 'nestjs-gwyh/node';
    import { registerGwyhMetrics } from 'nestjs-gwyh/prometheus';
    try {
      registerGwyhMetrics({ node: new GwyhNode() });
      const texts = await Promise.all(${JSON.stringify(clients)}.map(async name => (await import(name)).register.metrics()));
      console.log(texts.map(text => text.includes('gwyh_members{')).join());
    } catch (error) {
      console.log(error.message);
    }`;
  const options = { cwd: install(clients), encoding: 'utf8' };
  expect(execFileSync(process.execPath, ['--input-type=module', '-e', program], options).trim()).toEqual(expected);
});
