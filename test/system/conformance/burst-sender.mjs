// The sender of bursts.test.ts. It runs in a process of its own, so that the listener's handlers do not block it.
import 'reflect-metadata';
import { setTimeout as pause } from 'node:timers/promises';
import { ClientProxyFactory } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy } from '../../../dist/lib/index.js';

const { transport, options, count, delayMs, textLength = 1_000, isAnnounced } = JSON.parse(process.argv[2]);
const client =
  transport === undefined ? new GwyhClientProxy(options) : ClientProxyFactory.create({ transport, options });
const askForCount = () => lastValueFrom(client.send('product.count', 0));

process.on('disconnect', () => process.exit());
process.on('message', async () => process.send(await askForCount()));

// An earlier request must not change how a burst is treated.
await askForCount();
if (isAnnounced) process.send('starting');
await pause(delayMs);
for (let id = 0; id < count; id++) client.emit('product.changed', { id, text: 'x'.repeat(textLength) });
