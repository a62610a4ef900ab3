// One member, which prints what happens to it as lines of JSON.
const say = value => console.log(JSON.stringify(value));
const { now } = Date;
Date.now = () => now() + Number(process.env.SKEW_MS ?? 0);

if (process.env.BUFFER_BYTES) {
  // The system's limit holds for all namespaces, so a test cannot lower it.
  const { prototype } = (await import('node:dgram')).Socket;
  const { setRecvBufferSize } = prototype;
  prototype.setRecvBufferSize = function () {
    setRecvBufferSize.call(this, Number(process.env.BUFFER_BYTES));
  };
}

const { GwyhNode } = await import('nestjs-gwyh/node');
const node = new GwyhNode();
for (const alarm of ['suspect', 'down', 'missed']) node.on(alarm, about => say({ alarm, about }));
node.on('ready', () => say('became ready'));
if (process.env.LISTENS) node.onBroadcast(() => {});
if (process.env.WITH_NEST) {
  const { GwyhServer } = await import('nestjs-gwyh');
  const { of, throwError } = await import('rxjs');
  const server = new GwyhServer(node, { requests: true });
  server.addHandler('cache.drop', async (data, context) => say({ data, headers: context.getHeaders() }), true);
  server.addHandler('mail', async mail => say({ mail }), true, { queue: 'mailers' });
  server.addHandler('{"cmd":"count"}', async start => of(start, start + 1));
  server.addHandler('zone', async () => node.zone);
  server.addHandler('repeat', async length => 'a'.repeat(length));
  server.addHandler('fail', async () => throwError(() => ({ message: 'broken\u009b' })));
  await new Promise(resolve => server.listen(resolve));
}
if (process.env.CACHED_KEY) {
  const key = process.env.CACHED_KEY;
  const cache = new (await import('nestjs-gwyh/cache')).GwyhCache(node);
  const stop = node.on('ready', async () => {
    stop();
    for (const view of [cache, cache, cache.namespace('eu')])
      await view.wrap(key, () => 'secret', { tags: [`of ${key}`] });
    say('cached');
  });
}
await node.start();
say(node);
process.stdin.on('end', () => process.exit()).resume();
