import { randomBytes } from 'node:crypto';
import { HomieHttp } from './homie-http.js';
import { HomieProcess } from './homie-process.js';
import type { Homie } from './homie.js';
import type { Interruption } from './interruption.js';
import { waitUntil } from './wait-until.js';

type Place = Pick<Homie, 'name' | 'zone'> & Partial<Pick<Homie, 'address' | 'url'>>;

const PLACES = [
  { name: 'ash', zone: 'eu' },
  { name: 'birch', zone: 'eu' },
  { name: 'cedar', zone: 'us' },
  { name: 'elm', zone: 'us' },
  { name: 'fir', zone: 'ap' },
  { name: 'oak', zone: 'ap' },
] as const;

/** Homies of one machine find each other within two seconds, unless the machine is very busy. */
const READY_MS = 20_000;

/** The demo's six homies: their start, and their end whatever happens. */
export class Neighbourhood {
  private readonly processes = new Set<HomieProcess>();
  readonly key = `hex:${randomBytes(32).toString('hex')}`;

  /** @param onDeath called when a homie ends without the demo's doing. */
  constructor(
    private readonly catalogueDirectory: string,
    private readonly interruption: Interruption,
    private readonly onDeath: (error: Error) => void,
  ) {}

  /** Resolves when all six take requests; whether they know each other by then is another question. */
  async start(): Promise<Homie[]> {
    const [first, ...others] = PLACES;
    // The port is chosen by the system, so that the others can only be told after the first one has it.
    const seed = await this.open(first, '');
    return [seed, ...(await Promise.all(others.map(place => this.open(place, seed.address))))];
  }

  /** Resolves when each of these homies takes all the others to be up. Rejects with the name of one that is not. */
  async ready(homies: readonly Homie[]): Promise<void> {
    const { signal } = this.interruption;
    await Promise.all(
      homies.map(async ({ name, http, process }) => {
        const others = homies.length - 1;
        let known = 0;
        const look = async () => {
          const { self, members } = await http.cluster();
          known = members.filter(({ id, state }) => state === 'up' && homies.some(homie => homie.id === id)).length;
          return (known === others && (self.ready || others === 0)) || undefined;
        };
        if (await waitUntil(look, READY_MS, signal)) return;
        throw new Error(
          `Homie ${name} is not ready after ${READY_MS} ms: it knows ${known} of the ${others} others. ` +
            process.lastWords,
        );
      }),
    );
  }

  /** Asks all homies to leave and waits until their processes are gone. */
  async stop(): Promise<void> {
    await Promise.all([...this.processes].map(process => process.stop()));
  }

  /** Ends all processes without asking. */
  kill(): void {
    for (const process of this.processes) process.kill();
  }

  /** Starts one homie, and resolves when it takes requests. Without an address and a URL, it gets free ports. */
  async open({ name, zone, address = '127.0.0.1:0', url: formerUrl }: Place, peer: string): Promise<Homie> {
    this.interruption.signal.throwIfAborted();
    const process = new HomieProcess({
      CATALOGUE_DIR: this.catalogueDirectory,
      PORT: formerUrl === undefined ? '0' : new URL(formerUrl).port,
      HOST: '127.0.0.1',
      GWYH_BIND: address,
      GWYH_SERVICE: 'catalogue',
      GWYH_ZONE: zone,
      GWYH_TAGS: `name=${name}`,
      GWYH_KEYS: this.key,
      GWYH_PEERS: peer,
    });
    this.processes.add(process);
    const url = await this.unlessInterrupted(process.listening()).catch((error: Error) => {
      // A process that is merely late would keep the ports that the next restart needs.
      process.kill();
      throw new Error(`Homie ${name} did not start: ${error.message}. ${process.lastWords}`);
    });
    void process.ended.then(how => {
      if (process.state === 'stopped') return;
      process.state = 'stopped';
      this.onDeath(new Error(`Homie ${name} died (${how}). ${process.lastWords}`));
    });
    const http = new HomieHttp(name, url, this.interruption.signal);
    const { self } = await http.cluster();
    return { name, zone, process, url, http, id: self.id, address: self.address! };
  }

  private unlessInterrupted<T>(promise: Promise<T>): Promise<T> {
    const { signal } = this.interruption;
    if (signal.aborted) return Promise.reject(signal.reason);
    return new Promise((resolve, reject) => {
      const giveUp = () => reject(signal.reason);
      signal.addEventListener('abort', giveUp, { once: true });
      promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', giveUp));
    });
  }
}
