import { type ArgumentsHost, Catch, Logger, NotFoundException, ServiceUnavailableException } from '@nestjs/common';
import { BaseExceptionFilter } from '@nestjs/core';
import { BaseRpcExceptionFilter } from '@nestjs/microservices';
import { GwyhError, GwyhNoHandlerError } from 'nestjs-gwyh';

@Catch(GwyhError)
export class TransportErrorFilter extends BaseExceptionFilter {
  override catch(error: GwyhError, host: ArgumentsHost) {
    // With inheritAppConfig, global filters also run for message handlers.
    if (host.getType() === 'rpc') return new BaseRpcExceptionFilter().catch(error, host);
    Logger.warn(error.message);
    const isUnknown = error instanceof GwyhNoHandlerError && error.reason === 'unknownPattern';
    return super.catch(isUnknown ? new NotFoundException() : new ServiceUnavailableException(), host);
  }
}
