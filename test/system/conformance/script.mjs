// The script of senders.test.ts: awaits its emits, and exits without closing its client.
import 'reflect-metadata';
import { setTimeout as pause } from 'node:timers/promises';
import { ClientProxyFactory } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy } from '../../../dist/lib/index.js';

const { transport, options, pattern, delayMs, earlier } = JSON.parse(process.argv[2]);
const client =
  transport === undefined ? new GwyhClientProxy(options) : ClientProxyFactory.create({ transport, options });

await client.connect();
if (earlier) await lastValueFrom(client.emit(earlier, earlier), { defaultValue: undefined });
if (delayMs > 0) await pause(delayMs);
await lastValueFrom(client.emit(pattern, `${pattern} ${delayMs}`), { defaultValue: undefined });
process.exit(0);
