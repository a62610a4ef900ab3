import { BOOKS, MONGOOSE_BOOKS, TAGGED_BOOKS } from './book-scenarios.mjs';
import { MANUAL } from './manual-scenarios.mjs';
import { BANK, GUIDE, MIKRO_ORM, REVIVE, TYPEORM_BANK, UNFOLLOWED } from './scenarios.mjs';

const NEST = {
  '@nestjs/common': '11.2.16',
  '@nestjs/core': '11.2.16',
  '@nestjs/microservices': '11.2.16',
  '@nestjs/platform-express': '11.2.16',
  '@types/node': '26.6.13',
  pg: '8.23.1',
  'reflect-metadata': '0.2.2',
  rxjs: '7.8.2',
};
const NEST_12 = {
  ...NEST,
  '@nestjs/common': '12.9.0',
  '@nestjs/core': '12.9.0',
  '@nestjs/microservices': '12.9.0',
  '@nestjs/platform-express': '12.9.0',
};
/** The adapter accepts no later major version of nestjs-cls. */
const TYPEORM = {
  '@nestjs-cls/transactional': '3.3.0',
  '@nestjs-cls/transactional-adapter-typeorm': '1.4.1',
  'class-transformer': '0.5.1',
  'nestjs-cls': '6.3.1',
};
const mikroOrm = (version, nestVersion) => ({
  ...NEST,
  '@mikro-orm/core': version,
  '@mikro-orm/nestjs': nestVersion,
  '@mikro-orm/postgresql': version,
});

const TYPEORM_0_3 = { ...NEST_12, '@nestjs/typeorm': '12.0.4', typeorm: '0.3.31' };
const TYPEORM_APPS = { typeorm: TYPEORM_BANK, guide: GUIDE, 'typeorm-books': [...TAGGED_BOOKS, ...REVIVE] };

/** What is installed together. `apps` has the scenarios for each main file in app/orms. */
export const PROJECTS = {
  typeorm: {
    packages: { ...TYPEORM_0_3, ...TYPEORM, 'typeorm-transactional': '0.6.1' },
    apps: { ...TYPEORM_APPS, 'typeorm-transactional': BANK },
  },
  'typeorm-manual': { packages: TYPEORM_0_3, apps: { 'typeorm-manual': MANUAL } },
  'typeorm-mysql': { packages: { ...TYPEORM_0_3, mysql2: '3.27.0' }, apps: { 'typeorm-manual': MANUAL } },
  'typeorm-1': {
    packages: { ...NEST, ...TYPEORM, '@nestjs/typeorm': '11.0.3', typeorm: '1.1.4' },
    apps: { ...TYPEORM_APPS, 'typeorm-manual': MANUAL },
  },
  drizzle: { packages: { ...NEST, 'drizzle-orm': '0.45.4' }, apps: { drizzle: BANK, 'drizzle-books': BOOKS } },
  'mikro-orm-6': {
    packages: mikroOrm('6.6.17', '6.1.2'),
    apps: { 'mikro-orm-6': MIKRO_ORM, 'mikro-orm-manual': MANUAL, 'mikro-orm-books': BOOKS },
  },
  'mikro-orm-7': {
    packages: { ...mikroOrm('7.2.16', '7.1.0'), '@mikro-orm/decorators': '7.2.16' },
    apps: { 'mikro-orm-7': MIKRO_ORM, 'mikro-orm-manual': MANUAL, 'mikro-orm-books': BOOKS },
  },
  prisma: {
    packages: { ...NEST, '@prisma/adapter-pg': '7.10.1', '@prisma/client': '7.10.1', prisma: '7.10.1' },
    apps: { prisma: BANK, 'prisma-extended': BANK, 'prisma-books': TAGGED_BOOKS },
  },
  mongoose: {
    packages: { ...NEST_12, '@nestjs/mongoose': '12.1.0', mongoose: '9.15.1' },
    apps: { 'mongoose-books': MONGOOSE_BOOKS, 'mongoose-manual': MANUAL },
  },
  sequelize: {
    packages: { ...NEST, '@nestjs/sequelize': '11.0.1', sequelize: '6.37.8', 'sequelize-typescript': '2.1.6' },
    apps: { sequelize: BANK, 'sequelize-manual': MANUAL, 'sequelize-books': BOOKS },
  },
  knex: { packages: { ...NEST_12, knex: '3.3.0' }, apps: { 'knex-manual': MANUAL } },
  'kysely-and-pg': {
    packages: { ...NEST_12, '@nestjs/platform-fastify': '12.7.3', '@types/pg': '8.23.1', kysely: '0.29.10' },
    apps: { kysely: UNFOLLOWED, 'kysely-manual': MANUAL, pg: UNFOLLOWED },
  },
  'unit-tests': {
    packages: {
      ...NEST,
      '@nestjs/testing': '11.2.16',
      '@nestjs/typeorm': '11.0.3',
      '@types/jest': '30.0.1',
      jest: '30.5.2',
      'ts-jest': '29.4.16',
      typeorm: '0.3.31',
      typescript: '5.9.3',
      vitest: '5.1.2',
    },
  },
};
