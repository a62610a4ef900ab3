import type { ModulesContainer } from '@nestjs/core';
import {
  cachedMethodMark,
  hasMembers,
  type Log,
  MODULE_CACHE,
  type ModuleCacheMark,
  ownValue,
} from '../../runtime/internal.js';
import { isCreatedPerRequest, providerInstances, tokenOf } from '../internals/container.js';
import { type Route, routesWithOwnResponse } from '../internals/routes.js';
import { listPatterns } from '../server/list-patterns.js';

/**
 * The ORMs of the guide. They are recognized by their members, because this package imports none of them.
 * Without a `token`, applications provide the ORM under a class or name of their own.
 */
const ORMS = [
  { name: 'TypeORM', token: 'DataSource', matches: isTypeOrm },
  { name: 'Prisma', matches: withMembers('$transaction', '$extends') },
  { name: 'Drizzle', matches: withMembers('transaction', '$with', 'select') },
  { name: 'MikroORM', token: 'MikroORM', matches: isMikroOrm },
  { name: 'Mongoose', token: 'getConnectionToken()', matches: withMembers('transaction', 'startSession', 'model') },
  { name: 'Sequelize', matches: withMembers('transaction', 'getQueryInterface', 'define') },
];

export function checkUnlistedOrm(modules: ModulesContainer, logger: Log): void {
  if (moduleCaches(modules).every(cache => cache.hasTransactionOption)) return;
  const providers = providerInstances(modules);
  const orm = ORMS.find(({ matches }) => providers.some(matches));
  if (orm === undefined) return;
  const token = orm.token ?? spell(tokenOf(modules, providers.find(orm.matches)));
  logger.warnOfSetup(
    'GWYH_CACHE_ORM_UNLISTED',
    `This application uses ${orm.name}, but the cache cannot detect when its transactions commit. A read before a ` +
      `commit can keep a stale row cached until its TTL ends. Set "transactions: [${token}]" in the options of ` +
      'GwyhCacheModule, or "transactions: []" if no transaction writes cached rows.',
  );
}

export function checkCacheImports(modules: ModulesContainer, logger: Log): void {
  const imports = moduleCaches(modules).length;
  if (imports < 2) return;
  logger.warnOfSetup(
    'GWYH_CACHE_IMPORTED_TWICE',
    `GwyhCacheModule is imported ${imports} times. Each import is global, so the order of the imports decides which ` +
      'options a module gets. Import it once, and pass options such as "ttlMs" to @GwyhCached() or wrap().',
  );
}

export function checkCacheScope(modules: ModulesContainer, logger: Log): void {
  if (!isCreatedPerRequest(modules, MODULE_CACHE)) return;
  logger.warnOfSetup(
    'GWYH_CACHE_REQUEST_SCOPED',
    'The options of GwyhCacheModule.forRootAsync() depend on a request-scoped provider, so each request gets an empty ' +
      'cache. Inject only singletons there, and put what differs between requests, such as a tenant, into the keys.',
  );
}

export function checkCachedRoutes(modules: ModulesContainer, logger: Log): void {
  const routes = routesWithOwnResponse(modules).filter(isCached);
  if (routes.length === 0) return;
  const names = new Set(routes.map(({ controller, name }) => `${controller.name}.${name}()`));
  logger.warnOfSetup(
    'GWYH_CACHE_ROUTE_USES_RES',
    `These routes have @GwyhCached(), but respond through @Res(): ${listPatterns([...names])}. A request that is ` +
      'served from the cache, or shares a load, skips the method and gets no response. Return the body from the ' +
      'method, or cache the service method that it calls.',
  );
}

/** One for each import of `GwyhCacheModule`, although `useExisting` lists a cache twice. */
function moduleCaches(modules: ModulesContainer): ModuleCacheMark[] {
  const marks = providerInstances(modules).map(provider => ownValue(provider, MODULE_CACHE));
  return [...new Set(marks)].filter((mark): mark is ModuleCacheMark => hasMembers(mark, 'hasTransactionOption'));
}

/** An override of a cached method is not cached, unless it has the decorator too. */
function isCached({ controller, name }: Route): boolean {
  let owner: object = controller.prototype;
  while (!Object.hasOwn(owner, name)) owner = Object.getPrototypeOf(owner);
  return Object.hasOwn(owner, cachedMethodMark(name));
}

function spell(token: unknown): string {
  if (typeof token === 'function') return token.name;
  return typeof token === 'string' ? `'${token}'` : String(token);
}

function isTypeOrm(provider: unknown): boolean {
  // typeorm-transactional replaces `manager` with a getter.
  if (hasMembers(provider, 'transaction', 'createQueryRunner')) return true;
  return hasMembers(ownValue(provider, 'manager'), 'transaction', 'getRepository');
}

function isMikroOrm(provider: unknown): boolean {
  return [provider, ownValue(provider, 'em')].some(withMembers('transactional', 'fork'));
}

function withMembers(...names: string[]): (provider: unknown) => boolean {
  return provider => hasMembers(provider, ...names);
}
