import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException } from '@nestjs/common';
import type { GwyhContext } from '../../context/gwyh.context.js';
import { describeDetail } from './handler-errors.js';

/**
 * Logs the `HttpException`s of handlers, such as those from a `ValidationPipe` or a guard, which Nest replaces with
 * "Internal server error" without logging them. Returns nothing, so that Nest continues with its default handling.
 */
@Catch(HttpException)
export class HttpExceptionReporter implements ExceptionFilter<HttpException> {
  constructor(private readonly report: (context: GwyhContext, error: string) => void) {}

  catch(exception: HttpException, host: ArgumentsHost): void {
    this.report(
      host.switchToRpc().getContext<GwyhContext>(),
      `${exception.name}: ${describeDetail(exception.getResponse())}`,
    );
  }
}
