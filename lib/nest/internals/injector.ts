import type { InjectionToken, Type } from '@nestjs/common';
import { Injector } from '@nestjs/core/injector/injector.js';
import type { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import type { Module } from '@nestjs/core/injector/module.js';
import { findInModule } from './container.js';

type Method = (this: Injector, wrapper: InstanceWrapper, module: Module, ...rest: unknown[]) => unknown;

/** Each reads the properties of a class before its first `await`. Older versions of Nest have only the first. */
const METHODS = ['resolveProperties', 'lookupSkippedProperties', 'lookupSkippedProviderDependencies'];

let isWatching = false;
let current: [Injector, InstanceWrapper, Module] | undefined;

/** Wraps the injector, because the metadata of a class is not told for which application it is read. */
export function watchInjector(): void {
  if (isWatching) return;
  isWatching = true;
  const prototype = Injector.prototype as unknown as Record<string, Method | undefined>;
  for (const name of METHODS) {
    const original = prototype[name];
    if (typeof original !== 'function') continue;
    prototype[name] = function (...args) {
      current = [this, args[0], args[1]];
      try {
        return original.apply(this, args);
      } finally {
        current = undefined;
      }
    };
  }
}

/** See `LateLookup.mayDeadlock()`. In doubt the answer is true, which cannot make a startup hang. */
export function mayDeadlock(token: InjectionToken): boolean {
  const asked = current;
  if (asked === undefined) return true;
  // The search reads the properties of classes too, and they ask again.
  current = undefined;
  try {
    const [injector, wrapper, module] = asked;
    return findInModule(module, token) === 'pending' && tokensBehind(injector, module, token).has(wrapper.token);
  } catch {
    return true;
  } finally {
    current = asked;
  }
}

/** All that the providers of a token inject, directly or not, after any `overrideProvider()`. */
function tokensBehind(injector: Injector, own: Module, root: InjectionToken): Set<unknown> {
  const modules = new Set([own]);
  for (const module of modules) for (const imported of module.imports) modules.add(imported);
  const tokens = new Set<unknown>([root]);
  for (const token of tokens) {
    for (const module of modules) {
      const wrapper = module.providers.get(token as InjectionToken);
      if (!wrapper?.metatype) continue;
      const type = wrapper.metatype as Type;
      const dependencies: unknown[] = wrapper.inject ?? [
        ...injector.reflectConstructorParams(type),
        ...injector.reflectProperties(type).map(({ name }) => name),
      ];
      for (const each of dependencies as ({ forwardRef?: () => unknown; token?: unknown } | undefined)[]) {
        tokens.add(typeof each === 'object' ? (each?.forwardRef?.() ?? each?.token ?? each) : each);
      }
    }
  }
  return tokens;
}
