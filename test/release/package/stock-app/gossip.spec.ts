// Copied into the application that `nest new` generates, and run by its Jest.
import { Controller } from '@nestjs/common';
import { EventPattern, Payload } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { GwyhClientProxy, GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { VirtualNetwork } from 'nestjs-gwyh/testing';
import { firstValueFrom, Subject } from 'rxjs';

const events = new Subject();

@Controller()
class Listener {
  @EventPattern('probe')
  handle(@Payload() data: unknown) {
    events.next(data);
  }
}

async function start(options) {
  const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], ...options })];
  const module = await Test.createTestingModule({ imports, controllers: [Listener] }).compile();
  return module.createNestApplication().init();
}

jest.setTimeout(30_000);
afterEach(() => jest.useRealTimers());

it.each(['useRealTimers', 'useFakeTimers'])('delivers Date, Buffer and Map and closes with %s', async timers => {
  jest[timers]();
  const first = await start({});
  const second = await start({
    offload: false,
    deliverToSelf: false,
    peers: [`127.0.0.1:${first.get(GwyhNode).address.port}`],
  });
  try {
    await Promise.all([first, second].map(app => app.get(GwyhNode).ready()));
    expect(first.get(GwyhNode).metrics().socketOffload).toBe(process.platform === 'linux' ? 1 : 0);
    const payload = { date: new Date(1e12), bytes: Buffer.from('abc'), map: new Map([['a', [1]]]) };
    const received = firstValueFrom(events);
    await firstValueFrom(second.get(GwyhClientProxy).emit('probe', payload));
    expect(await received).toEqual(payload);
  } finally {
    await Promise.all([first.close(), second.close()]);
  }
});

it('closes on a virtual network with fake timers', async () => {
  jest.useFakeTimers();
  const network = new VirtualNetwork();
  const app = await start({ network });
  await network.until(app.close());
  expect(app.get(GwyhNode).isClosed).toBe(true);
});
