import {
  BadRequestException,
  Controller,
  Module,
  type PipeTransform,
  UnauthorizedException,
  UseGuards,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, Payload } from '@nestjs/microservices';
import { expect, it, onTestFinished, vi } from 'vitest';
import { encodeEvent } from '../../../../../lib/nest/codec/event-codec.js';
import { GwyhModule } from '../../../../../lib/nest/module/gwyh.module.js';
import { near, startNode } from '../../loopback.js';
import { MemoryLogger } from '../../memory-logger.js';

const refusal = {
  canActivate() {
    throw new UnauthorizedException('no token');
  },
};

/** As `new ValidationPipe({ exceptionFactory: errors => new BadRequestException(errors) })`: its errors hold the event. */
const validation: PipeTransform = {
  transform(value: object) {
    throw new BadRequestException([{ target: value, constraints: { isInt: 'id must be an integer' } }]);
  },
};

@Controller()
class RefusingController {
  @EventPattern<string>('guarded')
  @UseGuards(refusal)
  guarded() {}

  @EventPattern<string>('validated')
  validated(@Payload(validation) _data: unknown) {}
}

/** The one error that is logged when an event comes. */
async function errorOf(pattern: string, data: unknown): Promise<string> {
  const logger = new MemoryLogger();
  const node = await startNode();
  @Module({ imports: [GwyhModule.forRoot({ ...near(node), logger })], controllers: [RefusingController] })
  class RefusingModule {}
  const app = await (await NestFactory.create(RefusingModule, { logger: false })).init();
  onTestFinished(() => app.close());
  await node.ready();
  await node.broadcast(encodeEvent(pattern, data, undefined));
  await vi.waitFor(() => expect(logger.of('error')).toHaveLength(1), 5_000);
  return String(logger.of('error')[0]);
}

it('tells of an HttpException, which Nest does not log', async () => {
  expect(await errorOf('guarded', 1)).toMatch(/"guarded" failed: UnauthorizedException: .*no token/);
});

it.each([
  ['a bigint', { id: 12n }],
  ['a large binary', { file: new Uint8Array(1_000_000) }],
])('tells shortly of one whose response holds %s', async (_, data) => {
  const told = await errorOf('validated', data);
  expect(told).toMatch(/"validated" failed: BadRequestException: .*id must be an integer/);
  expect(told.length).toBeLessThan(10_000);
});
