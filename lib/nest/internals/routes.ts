import { PATH_METADATA, RESPONSE_PASSTHROUGH_METADATA, ROUTE_ARGS_METADATA } from '@nestjs/common/constants.js';
import { RouteParamtypes } from '@nestjs/common/enums/route-paramtypes.enum.js';
import { MetadataScanner, type ModulesContainer } from '@nestjs/core';

export interface Route {
  readonly controller: Function;
  /** The name of the method. */
  readonly name: string;
}

/** The HTTP routes that send their own response, and whose result Nest therefore ignores. */
export function routesWithOwnResponse(modules: ModulesContainer): Route[] {
  const scanner = new MetadataScanner();
  return [...modules.values()]
    .flatMap(({ controllers }) => [...controllers.values()].flatMap(({ metatype }) => metatype ?? []))
    .flatMap(controller => scanner.getAllMethodNames(controller.prototype).map(name => ({ controller, name })))
    .filter(sendsOwnResponse);
}

function sendsOwnResponse({ controller, name }: Route): boolean {
  if (!Reflect.hasMetadata(PATH_METADATA, controller.prototype[name])) return false;
  if (Reflect.getMetadata(RESPONSE_PASSTHROUGH_METADATA, controller, name)) return false;
  const parameters = Object.keys(Reflect.getMetadata(ROUTE_ARGS_METADATA, controller, name) ?? {});
  return parameters.some(key => key.startsWith(`${RouteParamtypes.RESPONSE}:`));
}
