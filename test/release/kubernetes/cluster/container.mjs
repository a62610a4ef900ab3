import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { run } from '../../../support/package-commands.mjs';
import { IMAGE, NODE_PREFIX } from './host.mjs';
import { pathInPod } from './pod-files.mjs';
import { shell, startLogged } from './programs.mjs';

const IMAGE_ENVIRONMENT = {
  PATH: `${NODE_PREFIX}/bin:/usr/bin:/bin`,
  NODE_ENV: 'production',
  NO_COLOR: '1',
  // Node.js looks for this file where it was installed, and exits if the pod's user may not enter that folder.
  OPENSSL_CONF: '/dev/null',
};

/** Runs the application as PID 1 in namespaces of its own, as the manifest's user. */
export class Container {
  #spec;
  #env;
  #asUser;
  /** The `unshare` process. The application is its only child. */
  #parent;
  #exited;

  constructor(podName, spec, environment) {
    const { runAsUser, fsGroup } = spec.securityContext;
    this.#spec = spec;
    this.#env = { ...IMAGE_ENVIRONMENT, ...environment };
    this.#asUser = `setpriv --reuid ${runAsUser} --regid ${fsGroup} --clear-groups`;
    const script = `
      mount --bind ${pathInPod(podName, '/etc')} /etc
      hostname ${podName}
      cd ${IMAGE}
      exec ${this.#asUser} node dist/main.js`;
    const nsenter = ['nsenter', `--net=/run/netns/${podName}`];
    const unshare = ['unshare', '--mount-proc', '--uts', '--pid', '--fork'];
    this.#parent = startLogged(podName, [...nsenter, ...unshare, 'sh', '-ec', script], this.#env);
    this.#exited = once(this.#parent, 'exit');
  }

  /** The exit code or the signal, or null while the container runs. */
  get exitStatus() {
    return this.#parent.exitCode ?? this.#parent.signalCode;
  }

  get isRunning() {
    return this.exitStatus === null;
  }

  /** Like `kubectl exec`. Returns the output, and throws if the command fails. */
  async exec(command) {
    const nsenter = `nsenter --target ${await this.#pid()} --net --mount --uts --pid --wd`;
    return run('sh', ['-c', `${nsenter} ${this.#asUser} ${command}`], { env: this.#env });
  }

  async stop() {
    const { containers, terminationGracePeriodSeconds } = this.#spec;
    const pauseSeconds = containers[0].lifecycle?.preStop?.sleep.seconds ?? 0;
    const deadline = setTimeout(() => this.#signal('SIGKILL'), terminationGracePeriodSeconds * 1000);
    await delay(pauseSeconds * 1000);
    await this.#signal('SIGTERM');
    await this.#exited;
    clearTimeout(deadline);
  }

  async #signal(signal) {
    if (this.isRunning) process.kill(await this.#pid(), signal);
  }

  async #pid() {
    return Number(await shell(`pgrep --parent ${this.#parent.pid}`));
  }
}
