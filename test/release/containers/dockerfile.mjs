// Stands in for `docker build`. It knows only what the manual's Dockerfile uses, and fails on anything else.
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { bind, Container } from './runc.mjs';

/** A step has no network, so npm reads the cache that project.mjs has filled. Its keys include the registry. */
const OFFLINE = {
  env: {
    npm_config_offline: true,
    npm_config_cache: '/tmp/npm-cache',
    npm_config_registry: execSync('npm config get registry', { encoding: 'utf8' }).trim(),
  },
  mounts: [bind('npm-cache', '/tmp/npm-cache', 'rw')],
};

/** Returns the last stage: its `root` folder, `cwd`, `env`, `uid` and `command`. */
export async function buildImage(dockerfile, context) {
  const text = readFileSync(dockerfile, 'utf8').replace(/^#.*$/gm, '').replaceAll('\\\n', '');
  const stages = new Map();
  let image;
  for (const [line, instruction, rest] of text.matchAll(/^(\S+) (.+)$/gm)) {
    const words = rest.split(' ');
    switch (instruction) {
      case 'FROM':
        image = copyBase(words[0], `stage-${stages.size}`);
        stages.set(words[2] ?? stages.size, image);
        break;
      case 'WORKDIR':
        image.cwd = resolve(image.cwd, rest);
        mkdirSync(join(image.root, image.cwd), { recursive: true });
        break;
      case 'COPY': {
        const from = words[0].startsWith('--from=') ? stages.get(words.shift().split('=')[1]).root : context;
        copy(from, words.slice(0, -1), join(image.root, image.cwd, words.at(-1)));
        break;
      }
      case 'RUN': {
        const step = new Container(image, ['sh', '-c', rest], { ...OFFLINE, isWritable: true });
        assert.equal(await step.exited, 0, `${line}\n${step.log}`);
        break;
      }
      case 'ENV':
        Object.assign(image.env, Object.fromEntries(words.map(word => word.split('='))));
        break;
      case 'USER':
        image.uid = Number(rest);
        break;
      case 'CMD':
        image.command = JSON.parse(rest);
        break;
      default:
        assert.fail(`The stand-in for Docker does not know this instruction: ${line}`);
    }
  }
  return image;
}

function copyBase(name, folder) {
  assert.ok(existsSync(`images/${name}`), `run.sh has no stand-in for the image ${name}.`);
  execSync(`cp --archive images/${name} ${folder}`);
  return { root: resolve(folder), cwd: '/', uid: 0, env: { PATH: '/usr/local/bin:/bin' } };
}

/** The shell expands the patterns. A target that ends with a slash is a folder. */
function copy(cwd, patterns, target) {
  mkdirSync(target.endsWith('/') ? target : dirname(target), { recursive: true });
  execSync(`cp --archive ${patterns.map(pattern => `./${pattern}`).join(' ')} ${target}`, { cwd });
}
