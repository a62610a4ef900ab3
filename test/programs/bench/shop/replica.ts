/** A Nest application on Express, in a process of its own. Its first message is its HTTP port. */
import 'reflect-metadata';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Controller, Get, Module, Param, ParseIntPipe, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { serveQuestions } from '../processes.js';
import { Catalog, CATALOGS, type ReplicaSetup } from './catalogs.js';
import { Database, type Offer } from './database.js';

/** The answer to any question. */
export interface ReplicaStatus {
  readonly isConnected: boolean;
  readonly loads: number;
}

const setup = JSON.parse(process.argv[2]!) as ReplicaSetup;
const database = await Database.connect(setup.database);
const { imports, catalog, isConnected } = await CATALOGS[setup.contender](database, setup);

@Controller('products')
class ProductsController {
  constructor(private readonly products: Catalog) {}

  @Get(':id')
  findOffers(@Param('id', ParseIntPipe) id: number): Promise<Offer[]> {
    return this.products.findOffers(id);
  }

  @Post(':id')
  raisePrice(@Param('id', ParseIntPipe) id: number): Promise<number> {
    return this.products.raisePrice(id);
  }
}

@Module({ imports, controllers: [ProductsController], providers: [catalog] })
class ShopModule {}

const app = await NestFactory.create(ShopModule, { logger: ['warn', 'error'] });
app.enableShutdownHooks();
const server = (await app.listen(0, '127.0.0.1')) as Server;
// The connections must outlast the other contenders' turns.
server.keepAliveTimeout = 0;

serveQuestions((server.address() as AddressInfo).port, (): ReplicaStatus => ({
  isConnected: isConnected?.(app) ?? true,
  loads: database.loads,
}));
