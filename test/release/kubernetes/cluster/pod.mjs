import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { api, NAMESPACE } from './api.mjs';
import { Container } from './container.mjs';
import { environmentOf } from './environment.mjs';
import { addNetwork, removeNetwork } from './host.mjs';
import { syncSecrets, writeEtc } from './pod-files.mjs';
import { verdicts } from './probes.mjs';

/** A real kubelet notices a container's start or end up to a second late. */
const RELIST_MS = 1_000;
/** A real kubelet takes a minute or more. Each pod has its own phase, so their keys differ for a while. */
const SECRET_SYNC_MS = 10_000;

/** The life of one pod. Its container is never restarted, because the need for that fails the test. */
export class Pod {
  address;
  container;
  #metadata;
  #spec;
  #path;
  #deletion = new AbortController();

  constructor(metadata, spec) {
    this.name = metadata.name;
    this.#metadata = metadata;
    this.#spec = spec;
    this.#path = `${NAMESPACE}/pods/${this.name}`;
  }

  delete() {
    this.#deletion.abort();
  }

  async run() {
    const deleted = once(this.#deletion.signal, 'abort');
    await this.#start();
    const secretSync = setInterval(() => syncSecrets(this.name, this.#spec), SECRET_SYNC_MS);
    const probing = this.#probe();
    await deleted;
    await this.container.stop();
    clearInterval(secretSync);
    await delay(RELIST_MS);
    await removeNetwork(this.name);
    await probing;
    await api('DELETE', `${this.#path}?gracePeriodSeconds=0`);
  }

  async #start() {
    this.address = await addNetwork(this.name);
    writeEtc(this.name, this.address, this.#spec);
    await syncSecrets(this.name, this.#spec);
    const environment = await environmentOf(this.#metadata, this.#spec);
    this.container = new Container(this.name, this.#spec, environment);
    await delay(RELIST_MS);
    await this.#report(false);
  }

  async #probe() {
    const { value: hasStarted } = await this.#verdicts('startupProbe').next();
    if (hasStarted) await Promise.all([this.#followReadiness(), this.#followLiveness()]);
    else await this.container.stop();
  }

  async #followReadiness() {
    for await (const isReady of this.#verdicts('readinessProbe')) await this.#report(isReady);
  }

  async #followLiveness() {
    for await (const isAlive of this.#verdicts('livenessProbe')) {
      if (!isAlive) await this.container.stop();
    }
  }

  #verdicts(probeName) {
    const [{ [probeName]: probe, ports }] = this.#spec.containers;
    const { containerPort } = ports.find(({ name }) => name === probe.httpGet.port);
    return verdicts(`http://${this.address}:${containerPort}${probe.httpGet.path}`, probe, this.#deletion.signal);
  }

  async #report(isReady) {
    const condition = { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date() };
    const status = { phase: 'Running', podIP: this.address, conditions: [condition] };
    await api('PATCH', `${this.#path}/status`, { status });
  }
}
