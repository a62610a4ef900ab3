// What an application needs to run on each transport, for scenarios that bootstrap it themselves.
import { ClientProxyFactory, Transport } from '@nestjs/microservices';
import { afterAll, beforeAll } from 'vitest';
import { gwyh, GwyhClientProxy, GwyhModule, GwyhServer } from '../../../lib/index.js';
import { missingBroker, startBroker } from '../../programs/bench/transports/broker.js';

export const NAMES = process.env.CONFORMANCE_TRANSPORTS?.split(',') ?? ['GwyhModule', 'GwyhServer'];

const OPTIONS = { requests: true, bind: '127.0.0.1:0', peers: [], logger: { log() {}, warn() {}, error() {} } };

const connectToNode = async microservice =>
  new GwyhClientProxy({ ...OPTIONS, peers: [`127.0.0.1:${microservice.unwrap().address.port}`] });

/**
 * Call it in a `describe()`. Returns a function that gives the imports, options and client of one application,
 * which can have a `queue`.
 */
export function useTransport(name: string) {
  if (name === 'GwyhModule') {
    const imports = queue => [GwyhModule.forRoot({ ...OPTIONS, queue, inheritAppConfig: true })];
    return ({ queue } = {}) => ({ imports: imports(queue), options: gwyh, connect: connectToNode });
  }
  if (name === 'GwyhServer') {
    const optionsOf = queue => ({ strategy: new GwyhServer({ ...OPTIONS, queue }) });
    return ({ queue } = {}) => ({ imports: [], options: optionsOf(queue), connect: connectToNode });
  }
  let broker;
  beforeAll(async () => {
    if (missingBroker('nats')) throw new Error('nats-server is not installed: apt-get install nats-server');
    broker = await startBroker('nats');
  });
  afterAll(() => broker?.end());
  return ({ queue } = {}) => {
    const options = { transport: Transport.NATS, options: { servers: [`nats://127.0.0.1:${broker.port}`], queue } };
    const connect = async microservice => (await microservice.unwrap().flush(), ClientProxyFactory.create(options));
    return { imports: [], options, connect };
  };
}
