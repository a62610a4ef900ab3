import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

const ROOT = join(import.meta.dirname, '../../..');

/** Unpacks the tarball outside the checkout, next to nothing but its declared dependencies. */
export default function install({ provide }) {
  const app = mkdtempSync(join(tmpdir(), 'gwyh-tools-'));
  execFileSync('npm', ['pack', '--silent', '--ignore-scripts', '--pack-destination', app], { cwd: ROOT });
  const [tarball] = readdirSync(app);
  const installed = join(app, 'node_modules/nestjs-gwyh');
  mkdirSync(installed, { recursive: true });
  execFileSync('tar', ['-xf', join(app, tarball), '--strip-components=1', '-C', installed]);
  const manifest = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
  for (const name of Object.keys({
    ...manifest.dependencies,
    ...manifest.optionalDependencies,
    ...manifest.peerDependencies,
  })) {
    if (manifest.peerDependenciesMeta?.[name]?.optional) continue;
    const link = join(app, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules', name), link);
  }
  const bin = join(installed, manifest.bin['nestjs-gwyh']);
  chmodSync(bin, 0o755);
  symlinkSync(bin, join(app, 'nestjs-gwyh'));
  cpSync(join(import.meta.dirname, 'app'), app, { recursive: true });
  provide('app', app);
  return () => rmSync(app, { recursive: true });
}
