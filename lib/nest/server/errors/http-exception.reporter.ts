import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException } from '@nestjs/common';
import type { GwyhContext } from '../../context/gwyh.context.js';
import { describeDetail } from './handler-errors.js';
import { GwyhRequestContext } from '../../context/gwyh.request-context.js';

/**
 * Logs the `HttpException`s of handlers, such as those from a `ValidationPipe` or a guard, which Nest replaces with
 * "Internal server error" without logging them. Returns nothing, so that Nest continues with its default handling.
 */
@Catch(HttpException)
export class HttpExceptionReporter implements ExceptionFilter<HttpException> {
  constructor(private readonly report: (pattern: string, error: string, kind: 'event' | 'request') => void) {}

  catch(exception: HttpException, host: ArgumentsHost): void {
    const context = host.switchToRpc().getContext<GwyhContext>();
    const kind = context instanceof GwyhRequestContext ? 'request' : 'event';
    this.report(context.getPattern(), `${exception.name}: ${describeDetail(exception.getResponse())}`, kind);
  }
}
