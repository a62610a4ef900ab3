import type { InjectionToken } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import type { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import type { Module } from '@nestjs/core/injector/module.js';

/**
 * For a provider that several global modules export: the name of a module that injects it, and has not chosen exactly one
 * of them through its own imports.
 */
export function findAmbiguousUser(
  modules: ModulesContainer,
  matches: (instance: unknown) => boolean,
): string | undefined {
  for (const module of modules.values()) {
    const injected = dependenciesOf(module).find(({ instance, host }) => host !== module && matches(instance));
    if (injected !== undefined && countOwnExporters(module, injected.token) !== 1) return module.name;
  }
  return undefined;
}

function dependenciesOf({ providers, controllers, injectables }: Module): InstanceWrapper[] {
  return [...providers.values(), ...controllers.values(), ...injectables.values()].flatMap(wrapper => [
    ...(wrapper.getCtorMetadata() ?? []).filter(Boolean),
    ...(wrapper.getPropertiesMetadata() ?? []).map(property => property.wrapper),
  ]);
}

function countOwnExporters(module: Module, token: InjectionToken): number {
  const visible = new Set(ownImportsOf(module));
  for (const each of visible) {
    for (const imported of ownImportsOf(each)) if (each.exports.has(imported.metatype)) visible.add(imported);
  }
  return [...visible].filter(({ exports, providers }) => exports.has(token) && providers.has(token)).length;
}

/** Nest appends the global modules to the imports of each module, and its own comes first. */
function ownImportsOf(module: Module): Module[] {
  const imports = [...module.imports];
  const firstGlobal = imports.findIndex(({ name }) => name === 'InternalCoreModule');
  return firstGlobal === -1 ? imports : imports.slice(0, firstGlobal);
}
