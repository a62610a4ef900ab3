// Each start() runs the given module as a server, and returns the options of a client for it. A server can have a
// `queue`, and run `beside` the one that a client's options lead to.
import { NestFactory } from '@nestjs/core';
import { NatsRecordBuilder, Transport } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhRecordBuilder, GwyhServer } from '../../../lib/index.js';
import { missingBroker, startBroker } from '../../programs/bench/transports/broker.js';

export const QUIET = { logger: false, abortOnError: false };

const OPTIONS = { requests: true, bind: '127.0.0.1:0', peers: [] };

const gwyh = {
  patternOf: context => context.getPattern(),
  headerOf: (context, name) => context.getHeaders()[name],
  record: async (data, name, value) => new GwyhRecordBuilder(data).setHeaders({ [name]: value }).build(),
};

const clientOf = node => ({
  customClass: GwyhClientProxy,
  options: { ...OPTIONS, peers: [`127.0.0.1:${node.address.port}`] },
});

const optionsOf = ({ queue, beside }) => ({ ...OPTIONS, queue, peers: beside?.options.peers ?? [] });

async function natsClient(onClose) {
  if (missingBroker('nats')) throw new Error('nats-server is not installed: apt-get install nats-server');
  const broker = await startBroker('nats');
  onClose(() => broker.end());
  return { transport: Transport.NATS, options: { servers: [`nats://127.0.0.1:${broker.port}`] } };
}

async function listen(module, options) {
  const app = await NestFactory.createMicroservice(module, { ...options, ...QUIET });
  await app.listen();
  return app;
}

export const TRANSPORTS = {
  GwyhModule: {
    ...gwyh,
    async start(module, _onClose, placement = {}) {
      const app = await NestFactory.createApplicationContext(
        { ...module, imports: [GwyhModule.forRoot(optionsOf(placement))] },
        QUIET,
      );
      return { app, client: clientOf(app.get(GwyhNode)) };
    },
  },
  GwyhServer: {
    ...gwyh,
    async start(module, _onClose, placement = {}) {
      const app = await listen(module, { strategy: new GwyhServer(optionsOf(placement)) });
      return { app, client: clientOf(app.unwrap()) };
    },
  },
  nats: {
    patternOf: context => context.getSubject(),
    headerOf: (context, name) => context.getHeaders().get(name),
    async record(data, name, value) {
      const headers = (await import('@nats-io/transport-node')).headers();
      headers.set(name, value);
      return new NatsRecordBuilder(data).setHeaders(headers).build();
    },
    async start(module, onClose, { queue, beside } = {}) {
      const client = beside ?? (await natsClient(onClose));
      const app = await listen(module, { ...client, options: { ...client.options, queue } });
      await app.unwrap().flush();
      return { app, client };
    },
  },
};
