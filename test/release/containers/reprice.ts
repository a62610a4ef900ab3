// A script in the tutorial's application: node dist/reprice.js <id> <price>
import { NestFactory } from '@nestjs/core';
import { AppModule } from './app.module.js';
import { PricesController } from './prices.controller.js';

const [id, price] = process.argv.slice(2);
const app = await NestFactory.createApplicationContext(AppModule);
await app.get(PricesController).change(id, Number(price));
await app.close();
