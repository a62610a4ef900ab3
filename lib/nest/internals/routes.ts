import { PATH_METADATA, ROUTE_ARGS_METADATA } from '@nestjs/common/constants.js';
import { RouteParamtypes } from '@nestjs/common/enums/route-paramtypes.enum.js';
import { MetadataScanner, type ModulesContainer } from '@nestjs/core';

export interface Route {
  readonly controller: Function;
  /** The name of the method. */
  readonly name: string;
}

/** The HTTP routes that take `@Res()` or `@Next()`, and so shape their response by more than their result. */
export function routesWithOwnResponse(modules: ModulesContainer): Route[] {
  const scanner = new MetadataScanner();
  return [...modules.values()]
    .flatMap(({ controllers }) => [...controllers.values()].flatMap(({ metatype }) => metatype ?? []))
    .flatMap(controller => scanner.getAllMethodNames(controller.prototype).map(name => ({ controller, name })))
    .filter(sendsOwnResponse);
}

function sendsOwnResponse({ controller, name }: Route): boolean {
  if (!Reflect.hasMetadata(PATH_METADATA, controller.prototype[name])) return false;
  const parameters = Object.keys(Reflect.getMetadata(ROUTE_ARGS_METADATA, controller, name) ?? {});
  // A custom decorator has a random id in place of the type.
  return parameters.some(key => [RouteParamtypes.RESPONSE, RouteParamtypes.NEXT].includes(Number(key.split(':')[0])));
}
