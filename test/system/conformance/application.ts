// The application under test. It uses nothing that is specific to a transport.
import 'reflect-metadata';
import { setTimeout as pause } from 'node:timers/promises';
import { Catch, Controller, Inject, ParseIntPipe, Scope, UseFilters, UseGuards, UseInterceptors } from '@nestjs/common';
import { CONTEXT, Ctx, EventPattern, MessagePattern, Payload, RpcException } from '@nestjs/microservices';
import { concat, from, interval, map, of, take, throwError } from 'rxjs';

/** Provides `patternOf(context)` and `headerOf(context, name)`. */
export const CONTEXT_READER = 'CONTEXT_READER';

const adminsOnly = { canActivate: host => host.getType() === 'rpc' && host.switchToRpc().getData().isAdmin };
const wrapping = { intercept: (_, next) => next.handle().pipe(map(value => ({ value }))) };
const passing = { intercept: (_, next) => next.handle() };

@Catch(RangeError)
class RangeFilter {
  catch(error) {
    return error.message === 'recover' ? of('fallback') : throwError(() => ({ filtered: error.message }));
  }
}

@Controller()
export class Handlers {
  readonly events = [];
  calls = 0;

  constructor(@Inject(CONTEXT_READER) private readonly reader) {}

  @EventPattern('created')
  first(data) {
    this.events.push(['first', data]);
  }

  @EventPattern('created')
  second(data) {
    this.events.push(['second', data]);
  }

  @EventPattern('audit.>')
  audit(@Ctx() context) {
    this.events.push(this.describe(context));
  }

  @EventPattern('restricted')
  @UseGuards(adminsOnly)
  restricted(data) {
    this.events.push(data);
  }

  @MessagePattern('context.*')
  describe(@Ctx() context) {
    return [this.reader.patternOf(context), this.reader.headerOf(context, 'tenant')];
  }

  @MessagePattern({ service: 'math', op: 'sum' })
  sum(terms) {
    return terms.reduce((total, term) => total + term, 0);
  }

  @MessagePattern('count')
  count() {
    return ++this.calls;
  }

  @MessagePattern('echo')
  echo(@Payload('value') value) {
    return value;
  }

  @MessagePattern('later')
  later({ ms, value }) {
    return pause(ms, value);
  }

  @MessagePattern('stream')
  stream(values) {
    return from(values);
  }

  @MessagePattern('ticks')
  async ticks(count) {
    return interval(2).pipe(take(count));
  }

  @MessagePattern('broken')
  broken() {
    return concat(
      of(1, 2),
      throwError(() => new RpcException('broke')),
    );
  }

  @MessagePattern('refuse')
  refuse(reason) {
    throw new RpcException(reason);
  }

  @MessagePattern('crash')
  async crash() {
    throw new Error('private detail');
  }

  @MessagePattern('guarded')
  @UseGuards(adminsOnly)
  guarded() {
    return 'allowed';
  }

  @MessagePattern('piped')
  piped(@Payload(new ParseIntPipe({ exceptionFactory: () => new RpcException('not a number') })) value) {
    return value + 1;
  }

  @MessagePattern('wrapped')
  @UseInterceptors(wrapping)
  wrapped(values) {
    return from(values);
  }

  @MessagePattern('nothing')
  @UseInterceptors(passing)
  nothing() {}

  @MessagePattern('filtered')
  @UseFilters(RangeFilter)
  filtered(message) {
    throw new RangeError(message);
  }
}

@Controller({ scope: Scope.REQUEST })
export class ScopedHandlers {
  private calls = 0;

  constructor(@Inject(CONTEXT) private readonly request) {}

  @MessagePattern('scoped')
  scoped() {
    return [++this.calls, this.request.pattern, this.request.data];
  }
}
