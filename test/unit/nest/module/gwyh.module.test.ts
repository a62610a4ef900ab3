import {
  type CanActivate,
  Controller,
  type DynamicModule,
  type ExecutionContext,
  Injectable,
  Module,
  type Type,
  UseGuards,
} from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { EventPattern, Payload } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { lastValueFrom } from 'rxjs';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { gwyh } from '../../../../lib/nest/module/gwyh.bootstrap.js';
import { GwyhClientProxy } from '../../../../lib/nest/client/gwyh.client.js';
import { GwyhHealthIndicator } from '../../../../lib/nest/module/gwyh.health.js';
import { GwyhModule } from '../../../../lib/nest/module/gwyh.module.js';
import type { GwyhModuleOptions, GwyhOptionsFactory } from '../../../../lib/nest/options/gwyh.module-options.js';
import { GwyhServer } from '../../../../lib/nest/server/gwyh.server.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { GwyhNode } from '../../../../lib/runtime/gwyh-node.js';
import { Peer } from '../peer.js';
import { near, startNode } from '../loopback.js';
import { MemoryLogger } from '../memory-logger.js';
import { bootstraps, quiet } from './bootstraps.js';

const calls: string[] = [];
beforeEach(() => void calls.splice(0));

@Injectable()
class Notes {
  readonly calls = calls;
}

@Injectable()
class NotingGuard implements CanActivate {
  constructor(private readonly notes: Notes) {}

  canActivate(context: ExecutionContext): boolean {
    this.notes.calls.push(`guard of ${context.getType()}`);
    return true;
  }
}

@Controller()
class ProbeController {
  @EventPattern('probe')
  @UseGuards(NotingGuard)
  probe(@Payload() data: unknown) {
    calls.push(`probe ${String(data)}`);
  }
}

/** An application with one handler, that joins `node`. */
function probeApplication(node: GwyhNode, options: GwyhModuleOptions = {}): Type {
  @Module({
    imports: [GwyhModule.forRoot({ ...near(node), ...options })],
    controllers: [ProbeController],
    providers: [Notes],
  })
  class ProbeModule {}
  return ProbeModule;
}

describe.each(bootstraps)('in %s', (_, start) => {
  it('each handler runs once per event, behind its guard, and the node leaves once', async () => {
    const node = await startNode();
    const seen: string[] = [];
    node.on('left', () => seen.push('left'));
    node.on('down', () => seen.push('down'));

    const app = await start(probeApplication(node));
    onTestFinished(() => app.close());
    await Promise.all([node.ready(), app.get(GwyhNode).ready()]);
    for (const data of [1, 2]) {
      await node.broadcast(encodeEvent('probe', data));
      await vi.waitFor(() => expect(calls).toContain(`probe ${data}`));
    }
    expect(calls).toEqual(['guard of rpc', 'probe 1', 'guard of rpc', 'probe 2']);

    await app.close();
    await vi.waitFor(() => expect(seen).toEqual(['left']));
    expect(app.get(GwyhHealthIndicator).check()).toMatchObject({ status: 'down' });
  });
});

/** An application on a node with a peer. By default, it has the probe's handlers. */
async function compile(metadata = {}, options: GwyhModuleOptions = {}, override = builder => builder) {
  const { peer, node } = await Peer.start();
  const handlers = { controllers: [ProbeController], providers: [Notes] };
  const builder = Test.createTestingModule({ imports: [GwyhModule.forRoot(options)], ...handlers, ...metadata });
  const moduleRef = await override(builder.overrideProvider(GwyhNode).useValue(node)).compile();
  return { peer, node, moduleRef };
}

const mockClient = builder => builder.overrideProvider(GwyhClientProxy).useValue({ emit: () => undefined });

describe('the lifecycle', () => {
  it('takes events from when all others have started until the last hook, and leaves after the others have run theirs', async () => {
    const order: string[] = [];
    @Injectable()
    class Witness {
      constructor(private readonly server: GwyhServer) {}

      note = (hook: string) =>
        order.push(`${hook}: ${this.server.unwrap().toJSON().state}, ${this.server.isListening}`);
      onModuleInit = () => this.note('init');
      onApplicationBootstrap = () => this.note('bootstrap');
      onModuleDestroy = () => this.note('destroy');
      beforeApplicationShutdown = () => this.note('before shutdown');
      onApplicationShutdown = () => this.note('shutdown');
    }
    const { peer, node, moduleRef } = await compile({ providers: [Notes, Witness] });
    await moduleRef.init();
    await peer.until(moduleRef.close());
    expect([...order, node.isClosed]).toEqual([
      'init: new, false',
      'bootstrap: new, false',
      'destroy: running, true',
      'before shutdown: running, true',
      'shutdown: running, false',
      true,
    ]);
  });

  it('lets handlers finish, and emit, before the node leaves', async () => {
    @Controller()
    class SlowController {
      constructor(private readonly client: GwyhClientProxy) {}

      @EventPattern('slow')
      async slow(@Payload() _data: unknown) {
        await peer.cluster.sleep(500);
        await lastValueFrom(this.client.emit('done'));
      }
    }
    const { peer, moduleRef } = await compile({ controllers: [SlowController] });
    await moduleRef.init();
    peer.deliver('slow');
    await peer.until(moduleRef.close());
    expect([peer.received(), peer.own.members()]).toMatchObject([[{ pattern: 'done' }], []]);
  });

  it('fails the bootstrap when the socket cannot be bound, and runs each handler once after the second try', async () => {
    const { peer, moduleRef } = await compile();
    const freePort = peer.takePort();
    const app = moduleRef.createNestApplication(quiet);
    onTestFinished(() => peer.until(app.close()));
    await expect(app.listen(0, '127.0.0.1')).rejects.toMatchObject({ name: 'GwyhBindError' });
    freePort();
    await app.listen(0, '127.0.0.1');
    expect(await probe(peer)).toEqual(['guard of rpc', 'probe 1']);
  });

  it('emits before the bootstrap has finished', async () => {
    @Injectable()
    class Early {
      constructor(private readonly client: GwyhClientProxy) {}

      async onModuleInit() {
        await lastValueFrom(this.client.emit('early'));
      }
    }
    const { peer, moduleRef } = await compile({ providers: [Notes, Early] });
    await moduleRef.init();
    expect(peer.received()).toMatchObject([{ pattern: 'early' }]);
    await peer.until(moduleRef.close());
  });

  it('leaves the cluster though a test has put something in place of the client', async () => {
    const { peer, node, moduleRef } = await compile({}, { logger: new MemoryLogger() }, mockClient);
    await moduleRef.init();
    await peer.until(moduleRef.close());
    expect(node.isClosed).toBe(true);
  });

  it('tells of handlers that an application registered and never starts', async () => {
    const logger = new MemoryLogger();
    const { peer, moduleRef } = await compile({}, { logger });
    const app = moduleRef.createNestApplication(quiet);
    onTestFinished(() => peer.until(app.close()));
    app.connectMicroservice(gwyh);
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    await app.init();
    vi.advanceTimersByTime(60_000);
    expect(logger.of('warn')).toEqual([expect.stringContaining('call app.startAllMicroservices()')]);
  });
});

/** Returns the calls that one event causes. */
async function probe(peer: Peer) {
  peer.deliver('probe', 1);
  await vi.waitFor(() => expect(calls).toContain('probe 1'));
  return calls;
}

describe('global guards', () => {
  const guarded = { providers: [Notes, { provide: APP_GUARD, useClass: NotingGuard }] };

  it('run when an explicit bootstrap asks for them after the module has registered the handlers', async () => {
    const { peer, moduleRef } = await compile(guarded);
    const app = moduleRef.createNestApplication(quiet);
    onTestFinished(() => peer.until(app.close()));
    await app.init();
    app.connectMicroservice(gwyh, { inheritAppConfig: true });
    await app.startAllMicroservices();
    expect(await probe(peer)).toEqual(['guard of rpc', 'guard of rpc', 'probe 1']);
  });

  it.each([
    ['do not run for events: most are made for requests, and Nest does the same for microservices', {}, []],
    ['run with inheritAppConfig: true', { inheritAppConfig: true }, ['guard of rpc']],
  ])('%s', async (_, options, globalCalls) => {
    const { peer, moduleRef } = await compile(guarded, options);
    await moduleRef.init();
    onTestFinished(() => peer.until(moduleRef.close()));
    expect(await probe(peer)).toEqual([...globalCalls, 'guard of rpc', 'probe 1']);
  });
});

async function zoneOf(imported: DynamicModule) {
  const app = await Test.createTestingModule({ imports: [imported] }).compile();
  return app.get(GwyhNode).zone;
}

const build = (options: GwyhModuleOptions) =>
  Test.createTestingModule({ imports: [GwyhModule.forRoot(options)] }).compile();

describe('options', () => {
  @Injectable()
  class ZoneFactory implements GwyhOptionsFactory {
    createGwyhOptions() {
      return { zone: 'by-class' };
    }
  }

  @Module({ providers: [ZoneFactory, { provide: 'ZONE', useValue: 'injected' }], exports: [ZoneFactory, 'ZONE'] })
  class ConfigModule {}

  it('are a zone, a zone and options, or options', async () => {
    expect(await zoneOf(GwyhModule.forRoot('a'))).toBe('a');
    expect(await zoneOf(GwyhModule.forRoot('b', { subscriptions: 3 }))).toBe('b');
    expect(await zoneOf(GwyhModule.forRoot({ zone: 'c' }))).toBe('c');
    expect(await zoneOf(GwyhModule.forRoot())).toBe('default');
  });

  it('of the node are checked by the node: the error names the option', async () => {
    await expect(build({ detectionTimeMs: 1 })).rejects.toThrow('Option "detectionTimeMs" cannot be 1: ');
    await expect(build({ detectionTimeMs: 3_000, heartbeat: {} })).rejects.toThrow('Set only one of them.');
    await build({ detectionTimeMs: 30_000 });
  });

  it('come from a factory', async () => {
    const imported = GwyhModule.forRootAsync({
      imports: [ConfigModule],
      inject: ['ZONE'],
      useFactory: async (zone: string) => ({ zone }),
    });
    expect(await zoneOf(imported)).toBe('injected');
  });

  it('come from a class, new or existing', async () => {
    expect(await zoneOf(GwyhModule.forRootAsync({ useClass: ZoneFactory }))).toBe('by-class');
    expect(await zoneOf(GwyhModule.forRootAsync({ imports: [ConfigModule], useExisting: ZoneFactory }))).toBe(
      'by-class',
    );
  });

  it('of two imports for one cluster are warned of', async () => {
    const logger = new MemoryLogger();
    const options = { logger, network: new VirtualNetwork(), bind: '127.0.0.1:0', peers: [] };
    const twice = [GwyhModule.forRoot('a', options), GwyhModule.forRoot('b', options)];
    const other = GwyhModule.forRoot('a', { ...options, cluster: 'other', isGlobal: false });
    const app = await Test.createTestingModule({ imports: [...twice, other] }).compile();
    await app.init();
    expect(logger.of('warn')).toEqual([
      expect.stringContaining('imported 2 times for one cluster'),
      expect.stringContaining('gwyhTransport(name)'),
    ]);
    await app.close();
  });

  it.each([
    [{ gracePeriodMs: -1 }, 'gracePeriodMs'],
    [{ serializer: {} as never }, 'serializer'],
    [{ deserializer: {} as never }, 'deserializer'],
    [{ subscriptions: 99 }, 'subscriptions'],
    [{ zoone: 'a' } as never, 'zoone'],
  ])('that cannot be used are named: %o', async (options: GwyhModuleOptions, name) => {
    await expect(zoneOf(GwyhModule.forRoot(options))).rejects.toThrow(`Option "${name}"`);
  });

  it.each([
    [{ gracePeriod: 1 }, 'Did you mean "gracePeriodMs"?'],
    [{ serialiser: {} }, 'Did you mean "serializer"?'],
    [{ foo: 1 }, 'serializer, deserializer.'],
  ])('that are misspelt lead to those of the module, too: %o', async (options, fix) => {
    await expect(zoneOf(GwyhModule.forRoot(options as GwyhModuleOptions))).rejects.toThrow(fix);
  });

  it('that a factory forgot to return are asked for', async () => {
    const module = GwyhModule.forRootAsync({ useFactory: () => undefined as never });
    await expect(zoneOf(module)).rejects.toThrow('has to return an object');
  });

  it('make the module global unless told otherwise', () => {
    expect(GwyhModule.forRoot('a').global).toBe(true);
    expect(GwyhModule.forRoot('a', { isGlobal: false }).global).toBe(false);
    expect(GwyhModule.forRootAsync({ useClass: ZoneFactory }).global).toBe(true);
    expect(GwyhModule.forRootAsync({ useClass: ZoneFactory, isGlobal: false }).global).toBe(false);
  });
});
