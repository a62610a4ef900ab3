import 'reflect-metadata';
import dgram from 'node:dgram';
import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { Keyv } from 'keyv';
import { of } from 'rxjs';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { RemoteCaches } from '../../../lib/cache/tools.js';
import { GwyhClientProxy, GwyhRecordBuilder, GwyhServer } from '../../../lib/index.js';
import { GwyhInspector, GwyhNode, OTHER_PATTERNS } from '../../../lib/runtime/index.js';
import { startServer } from '../../simulation/groups/servers.js';
import { pressCtrlC, runCommand } from '../../support/nodes/command-line.js';
import { KEYS, NodeCluster } from '../../support/nodes/node-cluster.js';

const OTHER_KEY = `hex:${'3f'.repeat(32)}`;

/** Two replicas of `shop` with a cache each, at 10.0.0.1 and 10.0.0.2, and `billing` at 10.0.0.3. */
async function startShop({ billing: billingOptions = {}, cache: cacheOptions = {} } = {}) {
  const cluster = new NodeCluster();
  async function start(options, setUp) {
    const instance = cluster.createInstance(options);
    const shared = { logger: instance.logger, requests: true };
    const server = new GwyhServer(instance.node, shared);
    Object.assign(instance, { client: new GwyhClientProxy(instance.node, shared), handled: [] });
    setUp(server, instance);
    await new Promise(resolve => server.listen(resolve));
    return instance;
  }
  const shops = [];
  for (const zone of ['east', 'west']) {
    const shop = await start({ service: 'shop', zone, tags: { side: zone } }, (server, instance) => {
      instance.cache = new GwyhCache(instance.node, { logger: instance.logger, ...cacheOptions });
      server.addHandler('price.changed', (data, context) => instance.handled.push([data, context.getHeaders()]), true);
      server.addHandler('zone', async () => zone);
    });
    shops.push(shop);
  }
  const billing = await start({ service: 'billing', zone: 'east', ...billingOptions }, (server, { handled }) => {
    server.addHandler('invoice.due', data => handled.push(data), true, { queue: 'invoices' });
    server.addHandler('{"cmd":"count"}', async to => of(...Array.from({ length: to }, (_, i) => i + 1)));
    server.addHandler('charge', () => Promise.reject(new Error('Declined.')));
    server.addHandler('refund', () => Promise.reject(new Error('Too late.')), true, { queue: 'invoices' });
  });
  await cluster.converge();
  return { cluster, shops, billing, run: (command, options) => runCommand(cluster, command, options) };
}

const cellsOf = line => line.split(/ {2,}/);

/** The rows of the table whose head has this column, by the titles of their columns. */
function tableWith(column: string, lines: string[]) {
  const start = lines.findIndex(line => cellsOf(line).includes(column));
  const [head = '', ...rows] = lines.slice(start, [...lines, ''].indexOf('', start));
  const titles = [...head.matchAll(/\S+( \S+)*/g)];
  return rows.map(row =>
    Object.fromEntries(titles.map((title, i) => [title[0], row.slice(title.index, titles[i + 1]?.index).trim()])),
  );
}

const succeeded = (...stdout) => ({ code: 0, stdout, stderr: [] });
const failed = (code, text) => ({ code, stdout: [], stderr: [expect.stringContaining(text)] });

it('keygen prints a new key, with which a cluster forms', async () => {
  const cluster = new NodeCluster();
  const [plain] = (await runCommand(cluster, 'keygen')).stdout;
  const { key } = JSON.parse((await runCommand(cluster, 'keygen --json')).stdout[0]);
  expect([plain, key]).toEqual(Array(2).fill(expect.stringMatching(/^hex:[0-9a-f]{64}$/)));
  expect(key).not.toBe(plain);
  await cluster.add([{ keys: [key] }, { keys: [key] }]);
  expect(cluster.isWhole).toBe(true);
});

it.each([
  ['members --timeout 5', 'Use a duration with a unit'],
  ['watch --count 0', 'Use a whole number from 1'],
  ['emit a {b}', 'Use JSON'],
  ['emit a 1 --header b', 'Use name=value'],
  ['cache find', 'Name either a key'],
  ['cache find a --tag b', 'Name either a key'],
  ['cache invalidate --tag a --tag b', 'Give this option once'],
])('"%s" is a usage error', async (command, text) => {
  expect(await runCommand(new NodeCluster(), command)).toEqual(failed(2, text));
});

describe('members', () => {
  it('lists the instances by service, marks one that is silent, and draws no warning in the cluster', async () => {
    const { cluster, run, shops, billing } = await startShop();
    const { code, stdout } = await run('members');
    expect(code).toBe(0);
    expect(tableWith('ZONE', stdout)).toMatchObject([
      { ID: billing.node.id.slice(0, 8), SERVICE: 'billing', ADDRESS: '10.0.0.3:6969', STATE: 'up', TAGS: '' },
      { SERVICE: 'shop', HOST: '10.0.0.1', ZONE: 'east', TAGS: 'side=east', MISSED: '0', PID: String(process.pid) },
      { SERVICE: 'shop', HOST: '10.0.0.2', ZONE: 'west', TAGS: 'side=west', UPTIME: expect.stringMatching(/^\ds$/) },
    ]);
    await cluster.pass(500);
    expect(cluster.isWhole).toBe(true);
    expect(cluster.complaints).toEqual([]);

    shops[1].stall();
    const rows = JSON.parse((await run('members --json --timeout 1s')).stdout[0]);
    expect(rows.map(({ answer }) => answer)).toEqual(['ok', 'ok', 'unreachable']);
    expect(rows[0].handlers).toContainEqual({ kind: 'event', pattern: 'invoice.due', queue: 'invoices' });
  });

  it('exits with 3 if it cannot join, and with --json prints the error as JSON too', async () => {
    const { run } = await startShop();
    const result = await run('members --json --timeout 1s', { env: { GWYH_KEYS: OTHER_KEY } });
    expect(result).toMatchObject({ code: 3, stderr: [expect.stringContaining('Cannot join the cluster')] });
    expect(JSON.parse(result.stdout[0]).error.message).toContain('within 1000 ms');
  });
});

describe('keys', () => {
  it('counts who holds and uses each key, and fails while a member is silent', async () => {
    const { run, billing } = await startShop({ billing: { keys: [...KEYS, OTHER_KEY] } });
    const { code, stdout } = await run('keys');
    const [used, added] = tableWith('HOLDS', stdout)[0].HOLDS.split(' ');
    expect(code).toBe(0);
    expect(stdout.slice(-2)).toEqual([`${used}: held by 3 of 3, used by 3`, `${added}: held by 1 of 3, used by 0`]);
    billing.stall();
    expect(await run('keys --timeout 1s')).toMatchObject({
      code: 1,
      stdout: expect.arrayContaining([expect.stringMatching(/10\.0\.0\.3:6969 +- +no answer$/)]),
      stderr: [expect.stringContaining('did not report their keys')],
    });
  });

  it('fails, as doctor does, if a member uses a key that the others lack', async () => {
    const { cluster, run, billing } = await startShop();
    await cluster.outcome(billing.node.rotateKeys([OTHER_KEY, ...KEYS]));
    const env = { GWYH_KEYS: `${KEYS[0]},${OTHER_KEY}` };
    expect(await run('keys', { env })).toMatchObject({
      code: 1,
      stderr: [expect.stringContaining('not every member holds')],
    });
    expect((await run('doctor', { env })).stdout).toContainEqual(expect.stringMatching(/^FAIL +keys .* missing on/));
  });
});

describe('services', () => {
  it('shows the rates, the queues and the last error of a failing handler', async () => {
    const { cluster, run, shops } = await startShop();
    const { network } = cluster;
    for (let i = 0; i < 100; i++) {
      network.schedule(network.now() + 100 * i, () => {
        shops[0].client.emit('invoice.due', i);
        if (i % 2 === 0) shops[0].client.send('charge', i).subscribe({ error() {} });
      });
    }
    const { code, stdout } = await run('services --window 3s');
    expect(code).toBe(0);
    const [billing, shop] = tableWith('HEALTHY', stdout);
    expect(billing).toMatchObject({ SERVICE: 'billing', 'IN/S': '15', ERRORS: '33%' });
    expect(shop).toMatchObject({ SERVICE: 'shop', HEALTHY: '2/2', 'IN/S': '0', 'OUT/S': '15' });
    expect(tableWith('BACKLOG', stdout)).toEqual(
      expect.arrayContaining(
        [
          { SERVICE: 'billing', PATTERN: 'handles invoice.due', QUEUE: 'invoices', 'PER S': '10', ERRORS: '0%' },
          { SERVICE: 'billing', PATTERN: 'serves  charge', QUEUE: '-', 'PER S': '5', ERRORS: '100%' },
          { SERVICE: 'shop', PATTERN: 'emits   invoice.due', 'PER S': '10' },
        ].map(row => expect.objectContaining(row)),
      ),
    );
    expect(tableWith('LAST ERROR', stdout)[0]).toMatchObject({ REPLICA: '10.0.0.3', 'LAST ERROR': 'Error: Declined.' });
  });

  it('names the events that are lost, unhandled or waiting, and why', async () => {
    const { cluster, run, shops } = await startShop();
    const { network } = cluster;
    const { client } = shops[0];
    for (let i = 0; i < 40; i++) {
      network.schedule(network.now() + 250 * i, () => {
        for (const pattern of ['refund', 'misspelt']) client.emit(pattern, i);
        for (const service of ['billing', 'mailer']) client.forService(service).emit('welcome', i);
      });
    }
    const { stdout } = await run('services --window 3s');
    const problems = tableWith('HEALTHY', stdout).map(row => [row.SERVICE, row.PROBLEMS.split(', ').sort()]);
    expect(Object.fromEntries(problems)).toEqual({
      billing: ['1 failing', '100 % errors', 'failing handler for refund'],
      shop: [
        'absent service mailer for welcome',
        'loses refund (failed)',
        'no handler for misspelt',
        'no handler for welcome in billing',
      ],
    });
    const rows = tableWith('GIVEN UP', stdout);
    const some = expect.stringMatching(/^[1-9]/);
    expect(rows.find(row => row.EVENT === 'misspelt')).toMatchObject({ UNHANDLED: some, OLDEST: '-', 'GIVEN UP': '0' });
    expect(rows.find(row => row.EVENT === 'refund')['GIVEN UP']).toMatch(/^\d+ failed$/);
    expect(rows.find(row => row['TO SERVICE'] === 'mailer')).toMatchObject({ WAITING: some, OLDEST: some });
  });

  it.each([
    [1_000, false],
    [16_000, true],
  ])('after %i ms of a growing backlog, blames too few workers: %s', async (ms, isBlamed) => {
    const { cluster, run, shops } = await startShop();
    await startServer(cluster, [['print', 'printers', () => cluster.sleep(900), { concurrency: 1 }]], {
      service: 'printer',
    });
    await cluster.converge();
    const { network } = cluster;
    for (let at = 0; at < ms + 4_000; at += 500)
      network.schedule(network.now() + at, () => shops[0].client.emit('print', at));
    for (let i = 0; i < 5; i++) shops[0].client.emit('print', i);
    await cluster.pass(ms + 2_000, 100);
    const { stdout } = await run('services --window 1s');
    const { PROBLEMS } = tableWith('HEALTHY', stdout).find(row => row.SERVICE === 'printer');
    expect(PROBLEMS.includes('too few workers for print')).toBe(isBlamed);
  });

  it('counts a replica that falls silent during the window as unhealthy', async () => {
    const { cluster, run, shops } = await startShop();
    cluster.network.schedule(cluster.network.now() + 2_000, () => shops[1].stall());
    const { stdout } = await run('services --json --window 3s --timeout 1s');
    expect(JSON.parse(stdout[0]).services).toMatchObject([
      { name: 'shop', healthy: 1, replicas: { length: 2 } },
      { name: 'billing', healthy: 1 },
    ]);
  });
});

describe('watch', () => {
  it.each([
    ['price.*', '  east  price.changed  {"id":7}'],
    ['{"about":"tax"}', '  east  {"about":"tax"}  19'],
  ])('prints only the events that match %s, up to --count', async (pattern, ending) => {
    const { run, billing } = await startShop();
    function meanwhile() {
      billing.client.emit('stock.changed', 1);
      billing.client.emit({ about: 'fees' }, 2);
      for (const id of [7, 8]) billing.client.emit('price.changed', { id });
      for (const rate of [19, 20]) billing.client.emit({ about: 'tax' }, rate);
    }
    const { code, stdout } = await run(['watch', pattern, '--count', '1'], { meanwhile });
    expect(code).toBe(0);
    expect(stdout.map(line => line.replace(/^\S+Z {2}/, ''))).toEqual([billing.node.id.slice(0, 8) + ending]);
  });

  it('prints the bytes that a node without Nest sends to its --zone', async () => {
    const { run, billing } = await startShop();
    const meanwhile = () => void billing.node.broadcast(Uint8Array.of(1, 2), { zones: ['west'] });
    const { stdout } = await run('watch --json --zone west --count 1', { meanwhile });
    expect(JSON.parse(stdout[0])).toMatchObject({ origin: { id: billing.node.id }, data: 'base64:AQI=' });
  });
});

describe('emit', () => {
  it('reaches the handlers in its zones, with its headers', async () => {
    const { run, shops } = await startShop();
    const result = await run('emit price.changed {"id":7} --header by=me --zones west');
    expect(result).toEqual(succeeded('Emitted "price.changed".'));
    expect(shops.map(({ handled }) => handled)).toEqual([[], [[{ id: 7 }, { by: 'me' }]]]);
    expect(await run('emit price.changed --zones north')).toEqual(failed(1, 'No member is in ["north"]'));
  });

  it('waits for the handler of a --service, and fails with it', async () => {
    const { run, billing } = await startShop();
    expect(await run('emit invoice.due 1 --service billing')).toEqual(
      succeeded('"billing" has handled "invoice.due".'),
    );
    expect(billing.handled).toEqual([1]);
    expect(await run('emit refund 1 --service billing')).toMatchObject({ code: 1, stdout: [] });
  });

  it.each([
    ['price.chnaged', 0, 'warning: No member handles "price.chnaged". Did you mean "price.changed"?'],
    ['zone --require-handler', 1, 'error: No member handles "zone". It is a request: use "send".'],
    ['invoice.due --zones west', 0, 'warning: No member handles "invoice.due". Only members in other zones do.'],
  ])('explains why nobody handles "%s"', async (words, code, line) => {
    const { run } = await startShop();
    const result = await run(`emit ${words}`);
    expect([result.code, result.stderr.at(-1)]).toEqual([code, line]);
  });
});

describe('send', () => {
  it('prints each reply of the member that its options select', async () => {
    const { run } = await startShop();
    expect(await run('send {"cmd":"count"} 2')).toEqual(succeeded('1', '2'));
    expect(await run('send zone --tag side=west')).toEqual(succeeded('"west"'));
    expect(await run('send zone --member 10.0.0.1')).toEqual(succeeded('"east"'));
  });

  it('asks every member with --all, and fails if one does', async () => {
    const { run } = await startShop();
    const { code, stdout } = await run('send zone --all');
    expect(code).toBe(0);
    expect(stdout.map(line => line.slice(10)).sort()).toEqual(['10.0.0.1:6969  "east"', '10.0.0.2:6969  "west"']);
    expect(await run('send charge --all')).toMatchObject({ code: 1, stdout: [expect.stringContaining('Declined.')] });
  });

  it('names the cause of a failure', async () => {
    const { run } = await startShop();
    expect(await run('send charge')).toEqual(failed(1, 'Declined.'));
    expect(await run('send zone --service shpo')).toEqual(failed(1, 'no service "shpo". Did you mean "shop"?'));
    expect(await run('send zone --all --tag side=north')).toEqual(failed(1, 'Other members do. Check --tag'));
    expect(await run('send zone --member nobody')).toEqual(failed(2, 'matches 0 members'));
  });
});

const readPrice = (cache, price = 1) => cache.wrap('price:7', () => price, { tags: ['prices'] });

describe('cache', () => {
  it('stats lists the instances that have a cache, and what verify has found', async () => {
    const { cluster, run, shops } = await startShop({ cache: { verify: 1 } });
    for (const price of [1, 1, 1, 2]) {
      await readPrice(shops[0].cache, price);
      await cluster.pass(2_000);
    }
    await cluster.until(() => !shops[0].cache.has('price:7'), 10_000);
    await readPrice(shops[1].cache);
    const { code, stdout } = await run('cache stats');
    expect(code).toBe(0);
    expect(tableWith('HIT RATIO', stdout)).toMatchObject([
      { HOST: '10.0.0.1', STATE: 'current', ENTRIES: '0', 'HIT RATIO': '75.0%', CHECKS: '3', FINDINGS: '1' },
      { HOST: '10.0.0.2', STATE: 'current', ENTRIES: '1', 'HIT RATIO': '0.0%', LOADS: '1', FLUSHES: '0' },
    ]);
    expect(tableWith('PREFIX', stdout)).toMatchObject([{ SERVICE: 'shop', PREFIX: 'price', MATCHED: '2', WRONG: '1' }]);
  });

  it('find prints beside each key the form that the logs show', async () => {
    const { run, shops } = await startShop();
    const [{ cache }] = shops;
    const formOf = async key => {
      const error = await shops[1].cache
        .wrap(key, () => new Promise(() => {}), { loadTimeoutMs: 1 })
        .catch(each => each);
      return /"(.*?)"/.exec(error.message)[1];
    };
    await cache.wrap('cart:alice', () => cache.wrap('user:alice', () => 1));
    const { stdout } = await run('cache find cart:alice');
    expect(stdout.at(-1)).toContain(`"cart:alice" (logged as ${await formOf('cart:alice')}) on 1 of 2`);
    expect(stdout.at(-2)).toContain(`"user:alice" (logged as ${await formOf('user:alice')})`);
  });

  it.each(['keyv', 'carts'])('find prints the logged form of a key in the Keyv namespace %s', async namespace => {
    const { run, shops } = await startShop();
    const lines = [];
    const store = new GwyhKeyvStore(shops[0].node, { logger: { warn: line => lines.push(line) }, maxBytes: 100_000 });
    await new Keyv({ store, namespace }).set('cart:alice', 'x'.repeat(200_000));
    const { stdout } = await run(`cache find cart:alice --namespace ${namespace}`);
    expect(stdout.at(-1)).toContain(`(logged as ${/cache key "(.*?)"/.exec(lines[0])[1]})`);
  });

  it('find lists the holders of a key or tag, and points to other namespaces', async () => {
    const { run, shops } = await startShop();
    await shops[0].cache.wrap('cart:1', () => readPrice(shops[0].cache));
    await shops[1].cache.namespace('eu').wrap('cart:1', () => 1);
    const { stdout, stderr } = await run('cache find cart:1');
    expect(stdout.pop()).toBe('Found the key "cart:1" on 1 of 2 instances.');
    expect(tableWith('TAGS', stdout)).toMatchObject([
      { HOST: '10.0.0.1', TAGS: '"prices"', 'BUILT FROM': '"price:7"' },
    ]);
    expect(stderr).toEqual([expect.stringContaining('run the command with --namespace "eu"')]);
    const leaf = (await run('cache find price:7')).stdout.slice(0, -1);
    expect(tableWith('TAGS', leaf)).toMatchObject([{ 'BUILT FROM': '-' }]);
    const byTag = (await run('cache find --tag prices')).stdout.slice(0, -1);
    expect(tableWith('ENTRIES', byTag)).toMatchObject([{ HOST: '10.0.0.1', ENTRIES: '2' }]);
    const { instances } = JSON.parse((await run('cache find cart:1 --namespace eu --json')).stdout[0]);
    expect(instances.map(({ count }) => count)).toEqual([0, 1]);
  });

  it('invalidate drops only its key, on all instances', async () => {
    const { run, shops } = await startShop();
    for (const { cache } of shops) await Promise.all([readPrice(cache), cache.wrap('other', () => 1)]);
    expect(await run('cache invalidate price:7')).toEqual(
      succeeded('2 of 2 instances confirmed the invalidation of the key "price:7". 2 held it.'),
    );
    expect(shops.map(({ cache }) => [cache.has('price:7'), cache.has('other')])).toEqual(Array(2).fill([false, true]));
  });

  it('invalidate fails if an instance does not confirm', async () => {
    const { run, shops } = await startShop();
    shops[1].stall();
    const { code, stdout, stderr } = await run('cache invalidate --tag prices --timeout 1s');
    expect(code).toBe(1);
    expect(stdout).toEqual([expect.stringMatching(/^1 of 2 instances confirmed/)]);
    expect(stderr).toContain('error: shop on 10.0.0.2 (10.0.0.2:6969) did not confirm.');
    expect(stderr.at(-1)).toContain('until it is reachable again');
  });

  it('watch prints each invalidation with its sender', async () => {
    const { run, shops } = await startShop();
    const meanwhile = () => void shops[1].cache.namespace('eu').invalidate('price:7');
    const { stdout } = await run('cache watch --count 1', { meanwhile });
    expect(stdout).toEqual([expect.stringContaining('  shop  10.0.0.2  GwyhCache  key  "price:7"  in "eu"')]);
  });

  it.each(['stats', 'find a', 'invalidate a'])('%s fails in a cluster without a cache', async words => {
    const cluster = new NodeCluster();
    await cluster.add(2);
    expect(await runCommand(cluster, `cache ${words}`)).toEqual(failed(1, 'No instance of this cluster has a'));
  });
});

async function diagnose(run, words = '') {
  const { code, stdout } = await run(`doctor --json ${words}`.trim());
  const { findings } = JSON.parse(stdout[0]);
  const problems = findings.filter(({ level }) => level !== 'ok');
  return { code, problems: problems.map(({ level, check, message }) => `${level} ${check}: ${message}`) };
}

describe('doctor', () => {
  it('tests every path of a healthy cluster, and finds nothing', async () => {
    const { run } = await startShop();
    const { code, stdout } = await run('doctor');
    expect(code).toBe(0);
    expect(stdout.map(line => /^OK +(\w+)/.exec(line)?.[1])).toEqual(
      expect.arrayContaining(['dns', 'handshake', 'reachability', 'datagrams', 'clocks', 'settings', 'keys', 'caches']),
    );
    expect(stdout.filter(line => !line.startsWith('OK'))).toEqual([]);
    expect(stdout).toContainEqual(expect.stringContaining('Members that answer: 3, on all 12 tested paths.'));
  });

  it('names the two instances that a firewall separates', async () => {
    const { cluster, run, shops, billing } = await startShop();
    cluster.cut(shops[1], billing);
    expect(await diagnose(run)).toEqual({
      code: 1,
      problems: [expect.stringMatching(/^fail reachability: No answer on 2 of 12 .*0\.2\) -> 10\.0\.0\.3/)],
    });
  });

  it('fails for unequal message limits, and warns of a seed that is silent', async () => {
    const { run } = await startShop({ billing: { maxMessageBytes: 2_048 } });
    expect(await diagnose(run, '--peers 10.0.0.1,10.0.0.99')).toEqual({
      code: 1,
      problems: [
        'warn handshake: Seeds that do not answer: 10.0.0.99:6969.',
        expect.stringMatching(/^fail settings: "maxMessageBytes" is 2048 on 10\.0\.0\.3/),
      ],
    });
  });

  it.each([
    ['--cluster other', 'fail handshake: No seed answered.'],
    ['--peers nowhere.test', 'fail dns: No seed resolved to an address.'],
  ])('explains why it cannot join with %s', async (words, finding) => {
    const { run } = await startShop();
    const { code, problems } = await diagnose(run, `--timeout 1s ${words}`);
    expect([code, problems.at(-1)]).toEqual([1, expect.stringContaining(finding)]);
  });
});

const { status: askForStatus } = GwyhInspector.prototype;
const SILENT = new Error('No answer.');

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Replaces the statuses of instances: with an error, or with what a function returns for the real one. */
function editStatuses(...edits) {
  vi.spyOn(GwyhInspector.prototype, 'status').mockImplementation(async function (id) {
    const status = await askForStatus.call(this, id);
    const edit = edits.find(([{ node }]) => node.id === id)?.[1];
    if (edit instanceof Error) throw edit;
    return { ...status, ...edit?.(status) };
  });
}

describe('the program', () => {
  it('prints its version and succeeds', async () => {
    expect(await runCommand(new NodeCluster(), '--version')).toEqual(
      succeeded(expect.stringMatching(/^\d+\.\d+\.\d+/)),
    );
  });

  it.each([
    ['members --cluster=', {}, '"cluster"'],
    ['members --env-file missing.env', {}, 'Cannot read the --env-file'],
    ['members', { GWYH_KEYS: 'hex:1' }, 'GWYH_KEYS'],
  ])('exits with 2 for "%s" with %j', async (command, env, text) => {
    const options = { env: { GWYH_PEERS: '10.0.0.1', ...env } };
    expect(await runCommand(new NodeCluster(), command, options)).toEqual(failed(2, text));
  });

  it.each([
    [{}, false],
    [{ GWYH_KEYS: '' }, true],
  ])('that cannot join with %j blames missing keys: %s', async (env, isBlamed) => {
    const options = { env: { GWYH_PEERS: '127.0.0.1', ...env } };
    const { code, stderr } = await runCommand(new NodeCluster(), 'members --timeout 100ms', options);
    expect([code, stderr.at(-1).includes('Neither GWYH_KEYS nor')]).toEqual([3, isBlamed]);
  });

  it('ignores the address that GWYH_ADVERTISE gives to the instance in whose shell it runs', async () => {
    const cluster = new NodeCluster();
    const [node] = await cluster.add(1);
    const addresses = [];
    node.on('up', ({ address }) => addresses.push(address));
    const { code } = await runCommand(cluster, 'members --timeout 1s', { env: { GWYH_ADVERTISE: '10.9.9.9:1' } });
    expect([code, addresses]).toEqual([0, [expect.not.stringContaining('10.9.9.9')]]);
  });

  it('without peers joins the instance that dials the vacant default seed', async () => {
    const cluster = new NodeCluster();
    await cluster.add([{ bind: '127.0.0.1:7001' }]);
    const socket = Object.assign(new EventEmitter(), {
      bind: vi.fn<(...args) => unknown>(() =>
        socket.emit('message', Buffer.alloc(1), { address: '127.0.0.1', port: 7001 }),
      ),
      close: onClosed => onClosed(),
    });
    vi.spyOn(dgram, 'createSocket').mockReturnValue(socket);
    syncBuiltinESMExports();
    const env = { GWYH_PEERS: ' ', VITEST_WORKER_ID: undefined };
    const { stdout } = await runCommand(cluster, 'members --bind 127.0.0.1:0', { env });
    expect(tableWith('ZONE', stdout)).toMatchObject([{ ADDRESS: '127.0.0.1:7001' }]);
    expect(socket.bind.mock.calls).toEqual([[6969, '0.0.0.0', expect.any(Function)]]);
  });
});

describe('with members that are silent', () => {
  it('members and keys say that a status is missing', async () => {
    const { run, shops, billing } = await startShop();
    editStatuses([billing, SILENT], [shops[0], SILENT], [shops[1], () => ({ keyFingerprints: [] })]);
    expect(tableWith('ZONE', (await run('members')).stdout)).toMatchObject([
      { SERVICE: 'billing', STATE: 'up (no answer)', UPTIME: '-', MISSED: '-', PID: '-', VERSION: '-' },
      { HOST: '10.0.0.1', STATE: 'up (no answer)' },
      { STATE: 'up' },
    ]);
    const holds = tableWith('HOLDS', (await run('keys')).stdout).map(row => row.HOLDS);
    expect(holds).toEqual(['no answer', 'no answer', 'no keys']);
    expect(JSON.parse((await run('keys --json')).stdout[0])).toMatchObject({ members: { length: 3 }, keys: [] });
  });

  it.each([
    ['is silent', SILENT],
    ['takes any event', ({ statistics }) => ({ statistics: { ...statistics, takesAnyEvent: true } })],
    [
      'has too many patterns to list',
      () => ({ statistics: { patterns: [{ kind: 'event', direction: 'handled', pattern: OTHER_PATTERNS }] } }),
    ],
  ])('emit --require-handler only warns if a member %s', async (_, edit) => {
    const { run, billing } = await startShop();
    editStatuses([billing, edit]);
    expect(await run('emit xyz --require-handler --json')).toEqual({
      code: 0,
      stdout: ['{"emitted":"xyz"}'],
      stderr: [expect.stringMatching(/^warning: No handler of "xyz" is known, .* Run "nestjs-gwyh services"/)],
    });
    expect((await run('emit xyz --require-handler --zones west')).code).toBe(1);
  });

  it('emit --require-handler fails although a member emits too many patterns to list', async () => {
    const { run, billing } = await startShop();
    const patterns = [{ kind: 'event', direction: 'sent', pattern: OTHER_PATTERNS }];
    editStatuses([billing, () => ({ statistics: { patterns } })]);
    expect((await run('emit xyz --require-handler')).code).toBe(1);
  });

  it('cache find names who may hold the key too', async () => {
    const { run, shops } = await startShop();
    const { find } = RemoteCaches.prototype;
    const outcomes = [() => Promise.reject(SILENT), undefined, () => ({ count: 0, state: 'partitioned' })];
    vi.spyOn(RemoteCaches.prototype, 'find').mockImplementation(function (name) {
      return (outcomes.shift() ?? find).call(this, name);
    });
    expect(await run('cache find a')).toEqual({
      code: 0,
      stdout: ['Found the key "a" on 0 of 2 instances.'],
      stderr: [
        `warning: shop on ${shops[0].host} (10.0.0.1:6969) did not answer, and may hold it too.`,
        expect.stringMatching(/^warning: Caches may miss invalidations/),
      ],
    });
  });

  it('cache invalidate fails for a partition', async () => {
    const { run } = await startShop();
    vi.spyOn(RemoteCaches.prototype, 'find').mockResolvedValue({
      count: 1,
      state: 'partitioned',
      otherNamespaces: [['eu']],
    });
    vi.spyOn(RemoteCaches.prototype, 'broadcast').mockRejectedValue(SILENT);
    const { code, stdout, stderr } = await run('cache invalidate a --json');
    expect([code, JSON.parse(stdout[0])]).toMatchObject([1, { name: 'a', ok: false, confirmed: 2, held: 2 }]);
    expect(stderr).toEqual(
      [/--namespace "eu"/, /^error: Caches may miss invalidations/, /so repeat the command/].map(each =>
        expect.stringMatching(each),
      ),
    );
  });

  it('cache stats keeps their rows, and shows the columns that some cache has', async () => {
    const { run, shops } = await startShop();
    const figures = {
      state: 'partitioned',
      flushes: { lost: 2, join: 1 },
      lastFlush: { reason: 'lost', agoMs: 5_000 },
      uncached: { size: 2, error: 1, undefined: 40 },
      unshared: { home: 3 },
      fetches: 4,
    };
    const withFigures = [shops[0], ({ caches }) => ({ caches: [{ ...caches[0], ...figures }] })];
    const checks = vi.spyOn(RemoteCaches.prototype, 'checks');
    editStatuses(withFigures, [shops[1], SILENT]);
    const { stdout, stderr } = await run('cache stats');
    expect(tableWith('STATE', stdout)).toMatchObject([
      { 'HIT RATIO': '-', FLUSHES: '3', 'LAST FLUSH': 'lost, 5s ago', UNCACHED: '40 undefined, 2 size' },
      { STATE: 'no answer', UNSHARED: '-' },
    ]);
    expect(cellsOf(stdout[0]).slice(-4)).toEqual(['LAST FLUSH', 'UNCACHED', 'FETCHES', 'UNSHARED']);
    expect([stderr, checks.mock.calls]).toEqual([
      [expect.stringMatching(/^warning: Caches may miss invalidations/)],
      [],
    ]);
  });

  it('services blames a silent replica, but not one that leaves during the window', async () => {
    const { cluster, run, shops } = await startShop();
    editStatuses([shops[0], SILENT]);
    cluster.network.schedule(cluster.network.now() + 1_200, () => shops[1].close());
    const { stdout } = await run('services --timeout 1s');
    expect(tableWith('PROBLEM', stdout)).toMatchObject([{ SERVICE: 'shop', REPLICA: '10.0.0.1' }]);
    expect(stdout.filter(line => /^(EMITTER|SERVICE .*LAST ERROR)/.test(line))).toEqual([]);
  });
});

describe('the details of', () => {
  it('services: the busiest key, the age of an error, and internal patterns only on request', async () => {
    const { cluster, run, shops } = await startShop();
    await startServer(cluster, [['print', 'printers', () => new Promise(() => {})]], { service: 'printer' });
    await cluster.converge();
    for (let i = 0; i < 3; i++) shops[0].client.emit('print', new GwyhRecordBuilder(i).setKey('k').build());
    shops[0].client.emit('refund', 1);
    await cluster.pass(2_000);
    const { stdout } = await run('services --window 100ms');
    const seconds = expect.stringMatching(/^[23](\.\d)?s$/);
    expect(tableWith('BUSIEST KEY', stdout)).toMatchObject([
      { EVENT: 'print', QUEUE: 'printers', 'WAITING FOR KEY': '2', 'BUSIEST KEY': '"k" with 2' },
    ]);
    expect(tableWith('OLDEST', stdout).find(row => row.EVENT === 'print').OLDEST).toEqual(seconds);
    expect(tableWith('LAST ERROR', stdout)[0].AGO).toEqual(seconds);
    expect(stdout.join()).not.toContain('gwyh.cache');
    expect((await run('services --window 100ms --internal')).stdout.join()).toContain('gwyh.cache');
  });

  it('watch: bytes and names that are no JSON match no object pattern', async () => {
    const { run, billing } = await startShop();
    function meanwhile() {
      void billing.node.broadcast(Uint8Array.of(1));
      billing.client.emit('{broken', 1);
      billing.client.emit({ a: 1 }, 2);
    }
    expect(await run('watch {"a":1} --count 1', { meanwhile })).toEqual({
      code: 0,
      stdout: [expect.stringMatching(/ {2}2$/)],
      stderr: ['Watching. Press Ctrl-C to stop.'],
    });
    expect((await run('watch --count 3', { meanwhile })).stdout.map(line => cellsOf(line)[3])).toEqual([
      '(bytes)',
      '{broken',
      '{"a":1}',
    ]);
  });

  it('emit: the key, and events that nobody confirms', async () => {
    const cluster = new NodeCluster();
    const keys = [];
    await startServer(cluster, [['a', false, (_, context) => keys.push(context.getKey())]], { service: 'shop' });
    expect(await runCommand(cluster, 'emit a 1 --key k --service shop --json')).toEqual(succeeded('{"emitted":"a"}'));
    expect(keys).toEqual(['k']);
    const metrics = vi.spyOn(GwyhNode.prototype, 'metrics').mockReturnValue({ broadcastsUndelivered: 1 });
    expect(await runCommand(cluster, 'emit a')).toEqual(failed(1, 'No member confirmed the event.'));
    metrics.mockReturnValue({ groupEventsLost: 1 });
    expect(await runCommand(cluster, 'emit a')).toEqual(failed(1, 'A queue group has not confirmed the event'));
  });

  it('send: members by id or address, JSON for --all, and the hints', async () => {
    const { run, shops } = await startShop();
    expect(await run(`send zone --member ${shops[1].node.id.slice(0, 8)}`)).toEqual(succeeded('"west"'));
    const { stdout } = await run('send zone --member 10.0.0.1:6969 --all --json');
    expect(stdout.map(line => JSON.parse(line))).toEqual([
      {
        value: 'east',
        member: { id: shops[0].node.id, address: '10.0.0.1:6969', zone: 'east', service: 'shop', host: '10.0.0.1' },
      },
    ]);
    expect(await run('send zone --service billing')).toEqual(failed(1, 'Check --service, --tag and --member.'));
    expect(await run('send zone --service xyz')).toEqual(failed(1, 'no service "xyz". Run "nestjs-gwyh services".'));
    expect(await run('send refund')).toEqual(failed(1, 'It is an event: use "emit".'));
    expect(await run('send refunds')).toEqual(failed(1, 'Check the pattern, and that the application sets'));
  });

  it('cache find: the age, the expiry and the tags that do not fit', async () => {
    const { run } = await startShop();
    const entry = { type: 'GwyhCache', ageMs: 5_000, tags: [], keysRead: [], omitted: 0 };
    const entries = [entry, { ...entry, expiresInMs: 180_000, keysRead: ['b', 'c'], omitted: 2 }];
    vi.spyOn(RemoteCaches.prototype, 'find').mockResolvedValueOnce({ count: 2, entries });
    expect(tableWith('AGE', (await run('cache find a')).stdout.slice(0, -1))).toMatchObject([
      { AGE: '5s', 'EXPIRES IN': 'never', TAGS: '-' },
      { 'EXPIRES IN': '3m', 'BUILT FROM': '"b" "c" (and 2 more tags or keys)' },
    ]);
  });

  it('cache watch: JSON, and an invalidation without a name or namespace', async () => {
    const { run, shops } = await startShop();
    const meanwhile = () => void shops[1].cache.clear();
    const { stdout } = await run('cache watch --count 1', { meanwhile });
    expect(stdout).toEqual([expect.stringMatching(/ {2}GwyhCache {2}clear$/)]);
    expect(JSON.parse((await run('cache watch --count 1 --json', { meanwhile })).stdout[0])).toMatchObject({
      origin: { id: shops[1].node.id, service: 'shop', address: '10.0.0.2:6969' },
      kind: 'clear',
    });
  });

  it('doctor: a warning has its remedies below it, and is no failure, also with a fixed port', async () => {
    const cluster = new NodeCluster();
    await cluster.add(1);
    const peers = '10.0.0.1,10.0.0.98,10.0.0.99';
    const { code, stdout } = await runCommand(cluster, `doctor --bind 10.0.0.50:7000 --timeout 1s --peers ${peers}`);
    expect(code).toBe(0);
    expect(stdout.filter(line => !line.startsWith('OK'))).toEqual([
      'WARN  handshake     Seeds that do not answer: 10.0.0.98:6969, 10.0.0.99:6969.',
      ...Array(2).fill(expect.stringMatching(/^ {20}- \w/)),
    ]);
  });

  it.each([
    ['', 4_000],
    ['--timeout 7s', 7_000],
  ])('doctor %s: it waits %i ms for a member that is silent', async (words, ms) => {
    const { cluster, run, billing } = await startShop();
    const waits = [];
    vi.spyOn(GwyhInspector.prototype, 'status').mockImplementation(function (id) {
      if (id !== billing.node.id) return askForStatus.call(this, id);
      const askedAt = cluster.network.now();
      billing.stall();
      return askForStatus.call(this, id).finally(() => waits.push(cluster.network.now() - askedAt));
    });
    const { problems } = await diagnose(run, words);
    expect(problems).toContainEqual(expect.stringContaining('No status from 10.0.0.3'));
    expect(waits).toEqual([expect.closeTo(ms, -3)]);
  });
});

// Must be the last: see `pressCtrlC()`.
it('dashboard serves the members until Ctrl-C, and then leaves the cluster', async () => {
  const { cluster, run, billing } = await startShop();
  let snapshot;
  async function meanwhile(line) {
    await cluster.pass(3_000);
    snapshot = await (await fetch(new URL('snapshot', JSON.parse(line).url))).text();
    pressCtrlC();
  }
  const { code } = await run('dashboard --port 0 --json', { meanwhile });
  expect(code).toBe(130);
  expect(snapshot).toContain(billing.node.id);
  await cluster.pass(500);
  expect(cluster.isWhole).toBe(true);
});
