import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run } from '../../support/package-commands.mjs';

/** Keeps runc's state in the working directory, apart from any other containers of the machine. */
const OWN_STATE = ['--root', resolve('runc')];
/** The names of control groups are shared with the whole machine. */
const PREFIX = `gwyh-${crypto.randomUUID().slice(0, 8)}`;

let count = 0;

export const bind = (source, destination, mode = 'ro') => ({
  source: resolve(source),
  destination,
  options: ['bind', mode],
});

/** Runs a command in an image, without capabilities. Without `network`, it has only a loopback of its own. */
export class Container {
  #id = `${PREFIX}-${count++}`;
  log = '';
  /** Resolves with the exit code. */
  exited;

  constructor(image, args, { env, mounts = [], network, resources, isWritable = false }) {
    const bundle = resolve('bundles', this.#id);
    mkdirSync(bundle, { recursive: true });
    execFileSync('runc', ['spec', '--bundle', bundle]);
    const spec = JSON.parse(readFileSync(join(bundle, 'config.json'), 'utf8'));
    spec.root = { path: image.root, readonly: !isWritable };
    spec.process = {
      args,
      cwd: image.cwd,
      user: { uid: image.uid, gid: image.uid },
      env: Object.entries({ ...image.env, ...env }).map(([name, value]) => `${name}=${value}`),
      capabilities: {},
      noNewPrivileges: true,
    };
    spec.mounts.push(...mounts);
    spec.linux.namespaces.find(({ type }) => type === 'network').path = network;
    Object.assign(spec.linux.resources, resources);
    writeFileSync(join(bundle, 'config.json'), JSON.stringify(spec));

    const runc = spawn('runc', [...OWN_STATE, 'run', '--bundle', bundle, this.#id], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [runc.stdout, runc.stderr]) stream.on('data', chunk => (this.log += chunk));
    this.exited = once(runc, 'close').then(([code]) => code);
  }

  /** Like `docker exec`. Returns the output, and throws if the command fails. */
  exec(...command) {
    return run('runc', [...OWN_STATE, 'exec', this.#id, ...command], {});
  }

  /** Signals the container's first process, and resolves with its exit code. */
  async kill(signal) {
    await run('runc', [...OWN_STATE, 'kill', this.#id, signal], {});
    return this.exited;
  }
}

/** Exits if runc cannot start a container with these limits, as on a machine that is itself a container. */
export async function checkRunc(resources) {
  const image = { root: resolve('images', readdirSync('images')[0]), cwd: '/', uid: 0 };
  const container = new Container(image, ['/bin/true'], { resources });
  if ((await container.exited) === 0) return;
  console.error(`This machine cannot run the test. runc does not start a container with limits: ${container.log}`);
  process.exit(1);
}
