import { type Dashboard, type DashboardActions, startDashboard } from 'nestjs-gwyh/dashboard';
import { GWYH_VISITOR, GwyhNode } from 'nestjs-gwyh/node';
import type { Homie } from './homie.js';
import type { Neighbourhood } from './neighbourhood.js';
import type { ChangeOutcome } from './product-change.js';
import { servesNewProduct } from './verdict.js';

/** The dashboard of the demo, with buttons that act on the homies. */
export class LiveMap {
  private readonly node: GwyhNode;
  /** By id. During a restart, the map may show a homie's old or new id, but its address stays. */
  private readonly addresses = new Map<string, string>();
  private dashboard: Dashboard | undefined;
  private queue: Promise<unknown> = Promise.resolve();

  /** @param homies a restarted homie is replaced in this array. */
  constructor(
    private readonly neighbourhood: Neighbourhood,
    private readonly homies: Homie[],
    private readonly changeProduct: (emitter: Homie) => Promise<ChangeOutcome>,
  ) {
    this.node = new GwyhNode({
      keys: [neighbourhood.key],
      bind: '127.0.0.1:0',
      peers: homies.map(({ address }) => address),
      zone: GWYH_VISITOR,
      observer: true,
      logger: { log() {}, warn() {}, error: console.error },
    });
    this.node.on('up', ({ id, address }) => this.addresses.set(id, address));
  }

  /** Resolves with the URL. */
  async open(): Promise<string> {
    await this.node.start();
    this.dashboard = await startDashboard(this.node, { actions: this.actions });
    return this.dashboard.url;
  }

  async close(): Promise<void> {
    await this.dashboard?.close();
    await this.node.close();
  }

  /** Runs one task at a time, so that no homie is stopped while a change is being checked. */
  exclusively<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.queue.then(task);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private readonly actions: DashboardActions = id =>
    Object.fromEntries(
      // Looked up again when it runs: an earlier click may have changed the homie's state.
      Object.keys(this.buttons(id)).map(label => [label, () => this.exclusively(() => this.buttons(id)[label]?.())]),
    );

  private buttons(id: string): ReturnType<DashboardActions> {
    const homie = this.homies.find(({ address }) => address === this.addresses.get(id));
    if (homie === undefined) return {};
    const { process } = homie;
    const Kill = (): void => process.kill();
    const Restart = (): Promise<void> => this.restart(homie);
    if (process.state === 'stopped') return { Restart };
    if (process.state === 'paused') return { Resume: () => this.resume(homie), Kill, Restart };
    return { Pause: () => process.pause(), Kill, Restart, 'Change product': () => this.change(homie) };
  }

  private async change(homie: Homie): Promise<string> {
    const outcome = await this.changeProduct(homie);
    await this.dashboard!.probe(homie.id);
    const fresh = outcome.arrivals.filter(arrival => servesNewProduct(outcome, arrival));
    return `Changed "${outcome.product.id}": ${fresh.length} of ${outcome.arrivals.length} others serve the new price.`;
  }

  private async resume(homie: Homie): Promise<void> {
    homie.process.resume();
    await this.rejoined();
  }

  private async restart(homie: Homie): Promise<void> {
    await homie.process.stop();
    // The homie keeps its address, which shows the others that the old process has ended and is not merely cut off.
    // It keeps its URL too, so that its open pages reconnect. This node is the one seed that no button can stop.
    this.homies[this.homies.indexOf(homie)] = await this.neighbourhood.open(
      homie,
      `127.0.0.1:${this.node.address.port}`,
    );
    await this.rejoined();
  }

  /** The next change has to wait for this, because an event is not meant for a homie that has yet to join. */
  private rejoined(): Promise<void> {
    return this.neighbourhood.ready(this.homies.filter(({ process }) => process.state === 'running'));
  }
}
