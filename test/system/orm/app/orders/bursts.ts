import { Injectable } from '@nestjs/common';
import { GwyhCached } from 'nestjs-gwyh/cache';
import { DataSource } from 'typeorm';
import { Rate } from './entities';
import { OrdersService } from './orders.service';

/** So many that `verify: 0.01` would draw a check in every transaction. */
const READS = 1_000;

/** Begins transactions in one tick, so that they take all ten connections before any loader asks for one. */
@Injectable()
export class Bursts {
  constructor(
    private readonly dataSource: DataSource,
    private readonly orders: OrdersService,
  ) {}

  placeOrders(length: number, country: string) {
    return Promise.all(Array.from({ length }, async () => (await this.orders.placeOrder(country)).taxPercent));
  }

  readThroughPool(length: number, country: string) {
    const read = async () => {
      for (let count = 1; count < READS; count++) await this.findPercent(country);
      return this.findPercent(country);
    };
    return Promise.all(Array.from({ length }, () => this.dataSource.transaction(read)));
  }

  @GwyhCached({ key: (country: string) => `percent:${country}`, verify: 0.01 })
  async findPercent(country: string) {
    return (await this.dataSource.manager.findOneByOrFail(Rate, { country })).percent;
  }
}
