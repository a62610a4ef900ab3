import { GwyhEngine, Timer } from '../../../../../lib/engine/index.js';
import { EnginePump } from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import { endpointOf, engineOptions, idOf } from '../../../../support/engine/engine-lab.js';
import { ScriptedClock } from '../../../../support/nodes/scripted-clock.js';
import { watch } from '../../../../support/nodes/wired-node.js';

const [HERE, THERE] = [endpointOf(1), endpointOf(2)];

const run = callbacks => callbacks.splice(0).forEach(callback => callback());

function createEngine(number, now) {
  const engine = new GwyhEngine(engineOptions({ id: idOf(number), random: new SeededRandom(number).fill }), now);
  engine.setSeeds(now, []);
  return engine;
}

/** A pump and its real engine, in a process whose clock, event loop and socket the test moves. */
export class PumpLab extends ScriptedClock {
  time = 0;
  cpuMs = 0;
  readonly turns = [];
  readonly reactions = [];
  readonly socket = { queuedBytes: 0, sent: 0, send: () => this.socket.sent++ };
  readonly engine = createEngine(1, 0);
  readonly pump: EnginePump;
  /** Called with each event, after it was counted. */
  onEvent = _event => {};
  heard = 0;
  readonly hooks = { onTurn: 0, beforeSend: 0 };
  /** What the engine was told. */
  readonly inputWaits = [];
  readonly waits = [];
  readonly timeouts = [];
  private readonly timer = new Timer(() => {});

  /** @param options.hasReactions whether promise callbacks run in between, as on a real network. */
  constructor({ hasReactions = true } = {}) {
    super();
    const { engine, hooks } = this;
    this.network = {
      now: () => this.time,
      cpuTime: () => this.cpuMs,
      schedule: (at, callback) => this.schedule(at, callback),
      endOfTurn: turn => this.turns.push(turn),
      afterReactions: hasReactions ? callback => this.reactions.push(callback) : undefined,
    };
    const hear = event => {
      this.heard++;
      this.onEvent(event);
    };
    this.pump = new EnginePump(
      engine,
      this.network,
      this.socket,
      hear,
      () => hooks.onTurn++,
      () => hooks.beforeSend++,
    );
    // Only the first datagram that fits no key raises an event.
    engine.receive(0, THERE, new Uint8Array(1_024));
    while (engine.nextEvent() !== undefined);
    watch(engine, 'receive', (_now, _from, _datagram, waitedMs) => this.inputWaits.push(waitedMs));
    watch(engine, 'waited', (_now, ms) => this.waits.push(ms));
    watch(engine, 'timeout', (at, lateMs, _mayAnnounce, unreadMs) =>
      this.timeouts.push({ at, lateMs, unreadMs, received: this.received }),
    );
  }

  get received() {
    return this.inputWaits.length;
  }

  queueDatagrams(count = 1, bytes = 10) {
    for (let i = 0; i < count; i++) this.engine.coordinator.transmits.sendSealed(THERE, new Uint8Array(bytes));
  }

  queueEvents(count = 1, event = { type: 'ready', at: 0 }) {
    for (let i = 0; i < count; i++) this.engine.context.events.push(event);
  }

  /** Gives the engine a timer, or moves it. */
  setDeadline(at) {
    this.engine.context.timers.set(this.timer, at);
  }

  /** Reads datagrams that belong to no session. */
  receive(count = 1, bytes = 10) {
    for (let i = 0; i < count; i++) this.pump.receive(THERE, new Uint8Array(bytes));
  }

  react() {
    while (this.reactions.length > 0) run(this.reactions);
  }

  endTurn() {
    run(this.turns);
  }

  endTurns() {
    while (this.turns.length > 0) this.endTurn();
  }

  /** Lets the engine join a second one, without the pump. */
  connect() {
    this.other = createEngine(2, this.time);
    this.other.setSeeds(this.time, [HERE]);
    for (const end = this.time + 50; this.time < end; this.time++) {
      this.exchange(this.other, THERE, this.engine);
      this.exchange(this.engine, HERE, this.other);
    }
    while (this.engine.nextEvent() !== undefined);
  }

  /** Reads a message of the second engine. An `urgentEvent` asks for a prompt ack. */
  receiveMessage(content) {
    const message = { lane: 0, kind: 1, id: 0, body: new Uint8Array(1), isStable: true, content };
    this.other.send(++this.time, idOf(1), message);
    this.pump.receive(THERE, this.other.nextTransmit().datagram.slice());
  }

  private exchange(from, endpoint, to) {
    if (from.deadline() <= this.time) from.timeout(this.time);
    for (let next = from.nextTransmit(); next !== undefined; next = from.nextTransmit())
      to.receive(this.time, endpoint, next.datagram.slice());
  }
}
