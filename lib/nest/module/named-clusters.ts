import { Inject, type Type } from '@nestjs/common';
import { GwyhOptionsError } from '../../shared/index.js';
import { GwyhClientProxy } from '../client/gwyh.client.js';

/**
 * Binds a handler to the `GwyhModule` with this `name`: `@EventPattern('purge', gwyhTransport('edge'))`.
 *
 * @publicApi
 */
export function gwyhTransport(name: string): symbol {
  return Symbol.for(`gwyh:${checkName(name)}`);
}

/**
 * The injection token of a provider of the `GwyhModule` with this `name`.
 *
 * @param provider `GwyhClientProxy` (default), `GwyhNode`, `GwyhServer` or `GwyhHealthIndicator`.
 * @publicApi
 */
export function getGwyhToken(name: string, provider: Type = GwyhClientProxy): string {
  return `${provider.name}:${checkName(name)}`;
}

/**
 * Injects the client, or another provider, of the `GwyhModule` with this `name`.
 *
 * @publicApi
 */
export function InjectGwyh(name: string, provider?: Type): PropertyDecorator & ParameterDecorator {
  return Inject(getGwyhToken(name, provider));
}

function checkName(name: unknown): string {
  if (typeof name === 'string' && name !== '') return name;
  throw new GwyhOptionsError('name', name, 'use a non-empty string.');
}
