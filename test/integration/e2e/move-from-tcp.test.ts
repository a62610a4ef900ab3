import { createHash } from 'node:crypto';
import { ClientsModule, Transport } from '@nestjs/microservices';
import { expect, it, onTestFinished } from 'vitest';
import { gwyh, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { startGateway, startRooms } from './fixtures/shop-app.js';

/** Every byte value, so that half of them take two bytes as numbers. */
const PHOTO = Buffer.alloc(2_000_000).map((_, i) => i * 7);

const tcp = port => ({ transport: Transport.TCP, options: { host: '127.0.0.1', port } });
const tcpClient = port => [ClientsModule.register([{ name: 'ROOMS', ...tcp(port) }])];
const gwyhClient = seed => [root('gateway', seed), GwyhModule.registerClients([{ name: 'ROOMS', service: 'rooms' }])];

/** The options for TCP in docs/guides/migrating.md. */
function root(service, seed?) {
  const peers = seed === undefined ? [] : [`127.0.0.1:${seed.get(GwyhNode).address.port}`];
  const options = { requests: true, inheritAppConfig: true, payloads: 'json', maxMessageBytes: '8MiB' };
  return GwyhModule.forRoot({ service, queue: service, ...options, bind: '127.0.0.1:0', peers });
}

/** Closes the application at the end of the test, unless the test does. */
async function track(starting) {
  const app = await starting;
  let closing;
  const stop = () => (closing ??= app.close());
  onTestFinished(stop);
  return { get: token => app.get(token), stop, url: await app.getUrl?.() };
}

async function call({ url }, path, body?) {
  const isForm = body instanceof FormData;
  const post = { method: 'POST', body: isForm ? body : JSON.stringify(body) };
  const headers = isForm ? {} : { 'content-type': 'application/json' };
  const response = await fetch(`${url}/${path}`, body === undefined ? {} : { ...post, headers });
  const text = await response.text();
  return [response.status, text && JSON.parse(text)];
}

function upload(gateway, bytes) {
  const form = new FormData();
  form.set('file', new Blob([bytes]), 'room.jpg');
  return call(gateway, 'photo', form);
}

async function askEverything(gateway, rooms) {
  const same = {
    reserved: await call(gateway, 'reserve', { from: '2030-05-01', nights: 2 }),
    invalid: await call(gateway, 'reserve', { from: 'never', nights: 0 }),
    photos: await Promise.all([1, 2, 3, 4].map(() => upload(gateway, PHOTO))),
  };
  for (const kind of ['http', 'rpc', 'text', 'bug', 'stream', 'collections', 'nothing']) {
    same[kind] = await call(gateway, `find/${kind}`);
  }
  const [, unknown] = await call(gateway, 'unknown');
  await rooms.stop();
  // The first call over TCP may still meet the closing connection.
  await call(gateway, 'find/nothing');
  const [, down] = await call(gateway, 'find/nothing');
  return { same, unknown, down };
}

it("gives the same responses on TCP and on gwyh, except for the errors in the guide's table", async () => {
  const [port] = await freePorts(1);
  const tcpRooms = await track(startRooms([], tcp(port)));
  const before = await askEverything(await track(startGateway(tcpClient(port))), tcpRooms);
  const rooms = await track(startRooms([root('rooms')], gwyh));
  const gateway = await track(startGateway(gwyhClient(rooms)));
  expect(await upload(gateway, Buffer.alloc(4_200_000, 255))).toEqual([500, { name: 'GwyhMessageTooLargeError' }]);
  const after = await askEverything(gateway, rooms);

  expect(after.same).toEqual(before.same);
  const digest = createHash('sha256').update(PHOTO).digest('hex');
  expect(before.same).toMatchObject({
    reserved: [201, { day: '2030-05-01', untilDay: '2030-05-03', isPriced: false }],
    invalid: [400, { error: { message: [expect.stringContaining('from'), expect.stringContaining('nights')] } }],
    photos: Array(4).fill([201, { name: 'room.jpg', size: 2_000_000, digest }]),
    http: [404, { error: { message: 'No such room.' } }],
    rpc: [409, { error: { since: '1970-01-01T00:00:00.000Z' } }],
    bug: [500, { error: { message: 'Internal server error' } }],
  });
  expect([before.unknown, after.unknown]).toEqual([
    { error: 'There is no matching message handler defined in the remote service.' },
    { name: 'GwyhNoHandlerError', reason: 'unknownPattern' },
  ]);
  expect([before.down, after.down]).toEqual([
    { name: 'Error', code: 'ECONNREFUSED' },
    { name: 'GwyhNoHandlerError', reason: 'noMember' },
  ]);
});

/** Eight users behind a load balancer, which lets a gateway's requests end before it is stopped. */
function startLoad(first) {
  const [gateways, failures, visits, open] = [[first], [], [], new Map()];
  const stopping = new AbortController();
  let turn = 0;
  async function visit(id, gateway) {
    const [status] = await call(gateway, `visit/${id}`, {});
    visits.push(`${id} 1970`);
    const reply = await call(gateway, 'reserve', { from: '2030-05-01', nights: 1 + (id % 9) });
    if (status !== 201 || reply[1].untilDay !== `2030-05-${String(2 + (id % 9)).padStart(2, '0')}`)
      failures.push(reply);
  }
  async function browse() {
    while (!stopping.signal.aborted) {
      const gateway = gateways[turn % gateways.length];
      const visiting = visit(turn++, gateway).catch(error => failures.push(error));
      open.set(visiting, gateway);
      await visiting;
      open.delete(visiting);
    }
  }
  const users = Array.from({ length: 8 }, browse);
  async function keepUp() {
    const target = visits.length + 50;
    await expect.poll(() => visits.length, { timeout: 60_000 }).toBeGreaterThan(target);
  }
  async function replaceGateway(next) {
    gateways.push(next);
    await keepUp();
    const old = gateways.shift();
    await Promise.all([...open].flatMap(([visiting, gateway]) => (gateway === old ? [visiting] : [])));
    await old.stop();
  }
  function stop() {
    stopping.abort();
    return Promise.all(users);
  }
  onTestFinished(stop);
  return { failures, visits, keepUp, replaceGateway, stop };
}

it('moves from TCP to gwyh under load: no request fails, and each event is handled once', async () => {
  const [oldPort, newPort] = await freePorts(2);
  const handled = [];
  const onTcp = await track(startRooms([], tcp(oldPort), handled));
  const load = startLoad(await track(startGateway(tcpClient(oldPort))));
  await load.keepUp();

  // The service gets the module, and keeps its main.ts. A new gateway stands for the switch of its TCP address.
  const onBoth = await track(startRooms([root('rooms')], tcp(newPort), handled));
  await load.replaceGateway(await track(startGateway(tcpClient(newPort))));
  await onTcp.stop();

  await load.replaceGateway(await track(startGateway(gwyhClient(onBoth))));

  const onGwyh = await track(startRooms([root('rooms', onBoth)], gwyh, handled));
  await onGwyh.get(GwyhNode).ready();
  await load.keepUp();
  await onBoth.stop();
  await load.keepUp();

  await load.stop();
  expect(load.failures).toEqual([]);
  await expect.poll(() => handled.toSorted(), { timeout: 20_000 }).toEqual(load.visits.toSorted());
});
