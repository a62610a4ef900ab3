import { type DynamicModule, Module, type Type } from '@nestjs/common';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeEvent, GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { near, startNode } from '../../unit/nest/loopback.js';
import { bootstraps } from '../../unit/nest/module/bootstraps.js';

describe('an application that only emits', () => {
  it.each(bootstraps)('joins the cluster as %s', async (_, start) => {
    const node = await startNode();
    const received: unknown[] = [];
    node.onBroadcast(payload => received.push(decodeEvent(payload)));

    const app = await start(emitterModule(GwyhModule.forRoot(near(node))));
    onTestFinished(() => app.close());
    await app.get(GwyhNode).ready();
    await lastValueFrom(app.get(GwyhClientProxy).emit('hello', { from: 'app' }));
    await vi.waitFor(() => expect(received).toEqual([{ pattern: 'hello', data: { from: 'app' } }]));
  });
});

function emitterModule(imported: DynamicModule): Type {
  @Module({ imports: [imported] })
  class EmitterModule {}
  return EmitterModule;
}
