// The model is a client that never disconnects: a set of rooms, and the events that selected them.
import { assert, expect, it } from 'vitest';
import { randomUnit } from '../../../lib/engine/base/random.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';
import { seedsUpTo } from '../../support/seeds.js';

const ROOMS = ['room', 'red', 'green', 'blue'];
const RECOVERY = { skipMiddlewares: false, maxDisconnectionDuration: 600_000 };

const bySender = (events: string[]) => events.toSorted((a, b) => parseInt(a) - parseInt(b));

class World {
  users = [];
  recoveries = 0;
  private events = 0;
  /** What the middleware does with the next socket. */
  private middleware = next => next();

  constructor(
    private lab,
    private recovery,
  ) {}

  async start() {
    const { network, servers } = this.lab;
    for (const { io } of servers) io.use((_socket, next) => this.middleware(next));
    // Each server gets the senders' events in another order.
    const latencies = {};
    const loss = this.pick([0, 0.02]);
    network.conditions = (from, to) => ({
      loss,
      latencyMs: (latencies[`${from.address} ${to.address}`] ??= this.pick([1, 5, 40])),
    });
    while (this.users.length < 6) {
      const user = { client: new Client(), hasEnded: true, expected: [], held: [] };
      await this.comeBack(user);
      this.users.push(user);
    }
  }

  pick(choices) {
    return choices[Math.floor(choices.length * randomUnit(target => this.lab.network.random(target)))];
  }

  emit(user) {
    const server = this.pick(this.lab.servers);
    const rooms = this.pick([[], [user.client.sid], [this.pick(ROOMS)], [this.pick(ROOMS), this.pick(ROOMS)]]);
    const except = this.pick([[], [], [this.pick(ROOMS)], [user.client.sid]]);
    const event = `${(server.label ??= this.events)}:${this.events++}`;
    server.io.to(rooms).except(except).emit('news', event);
    for (const each of this.users) {
      const isIn = room => each.rooms.has(room);
      if (!each.hasEnded && (rooms.length === 0 || rooms.some(isIn)) && !except.some(isIn)) each.expected.push(event);
    }
  }

  async changeRoom(user) {
    await this.settle();
    const [socket, room, isRemote] = [this.socketOf(user), this.pick(ROOMS), this.pick([false, false, true])];
    if (!socket && !isRemote) return;
    const leaves = user.rooms.delete(room);
    if (!leaves) user.rooms.add(room);
    if (!isRemote) return socket[leaves ? 'leave' : 'join'](room);
    this.pick(this.lab.servers).io.in(user.client.sid)[leaves ? 'socketsLeave' : 'socketsJoin'](room);
    user.hasEnded ||= !socket;
    await this.settle();
  }

  async kick(user) {
    await this.settle();
    this.pick(this.lab.servers)
      .io.in(user.client.sid)
      .disconnectSockets(this.pick([false, true]));
    user.hasEnded = true;
    await this.settle();
  }

  drop({ client }) {
    if (this.pick([false, true])) client.disconnect();
    else client.hears = false;
  }

  /** An attempt that the middleware refuses or holds, or whose answer the client never gets. */
  async failToReturn(user) {
    if (user.hasEnded) return;
    let next;
    this.middleware = callback => (next = callback);
    user.client.connect(this.pick(this.lab.servers));
    await this.lab.network.runUntil(() => next !== undefined, 10_000);
    this.middleware = callback => callback();
    const lose = () => (this.drop(user), next());
    this.pick([() => next(new Error('refused')), () => user.held.push(next), lose])();
    await this.settle();
  }

  async endMiddlewares(user) {
    for (const next of user.held.splice(0)) next();
    await this.settle();
  }

  async comeBack(user) {
    const { client, hasEnded } = user;
    // A new session must not get events that are still on their way. A late question would end the new connection.
    if (hasEnded || user.isBeingFetched) await this.settle();
    await this.lab.connect(client, this.pick(this.lab.servers));
    user.isBeingFetched = true;
    assert.equal(client.recovered, !hasEnded, 'recovered');
    if (!hasEnded) return void this.recoveries++;
    assert.includeMembers(user.expected, client.news.splice(0));
    Object.assign(user, { hasEnded: false, expected: [], rooms: new Set([client.sid, 'room']) });
  }

  /** Replaces every server. Some clients stay away throughout. */
  async deploy() {
    const { cluster, servers, addServer } = this.lab;
    for (let left = servers.length; left > 0; left--) {
      const added = await addServer(this.recovery);
      added.io.use((_socket, next) => this.middleware(next));
      await cluster.converge();
      servers.push(added);
      await this.takeSteps(this.pick([0, 5]));
      await cluster.outcome(servers.shift().close());
      await this.takeSteps(this.pick([0, 5]));
    }
  }

  async takeSteps(count: number) {
    const weights = { emit: 12, changeRoom: 5, drop: 4, comeBack: 3, failToReturn: 3, endMiddlewares: 2, kick: 1 };
    const actions = Object.entries(weights).flatMap(([action, weight]) => Array(weight).fill(action));
    for (let i = 0; i < count; i++) {
      await this[this.pick(actions)](this.pick(this.users));
      await this.lab.network.run(this.pick([0, 3, 30]));
    }
  }

  /** Lets every server run all operations so far, and compares the connected clients with the model. */
  async settle() {
    const { cluster, network, servers } = this.lab;
    await network.run(1);
    await cluster.outcome(Promise.all(servers.map(({ io }) => io.sockets.adapter.allRooms())));
    for (const user of this.users) {
      user.isBeingFetched = false;
      if (!user.client.isConnected || !user.client.hears) continue;
      assert.isFalse(user.hasEnded);
      assert.deepEqual(bySender(user.client.news), bySender(user.expected));
      assert.deepEqual(this.socketOf(user)?.rooms, user.rooms);
    }
  }

  private socketOf({ client }) {
    return this.lab.servers.map(({ io }) => io.sockets.sockets.get(client.sid)).find(Boolean);
  }
}

async function countRecoveries(seed: number, recovery) {
  const world = new World(await startRecoveryLab(1 + (seed % 3), { seed, recovery }), recovery);
  await world.start();
  for (let round = 0; round < 2; round++) {
    await world.takeSteps(50);
    await world.deploy();
  }
  for (const user of world.users) await world.comeBack(user);
  await world.settle();
  return world.recoveries;
}

it.each(seedsUpTo(6))('clients recover with exactly the events of the model, seed %i', async seed => {
  expect(await countRecoveries(seed, RECOVERY)).toBeGreaterThan(0);
});

it('fails with recovery disabled', async () => {
  await expect(countRecoveries(1, false)).rejects.toThrow(/recovered: expected false|to deeply equal/);
});
