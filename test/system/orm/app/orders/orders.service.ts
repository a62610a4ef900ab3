import { Injectable } from '@nestjs/common';
import { GwyhCached } from 'nestjs-gwyh/cache';
import { DataSource } from 'typeorm';
import { Order, Rate } from './entities';

@Injectable()
export class OrdersService {
  constructor(private readonly dataSource: DataSource) {}

  @GwyhCached({ key: (country: string) => `rate:${country}` })
  findRate(country: string, manager = this.dataSource.manager) {
    return manager.findOneByOrFail(Rate, { country });
  }

  placeOrder(country: string) {
    return this.dataSource.transaction(async manager => {
      const rate = await this.findRate(country, manager);
      return manager.save(Order, { taxPercent: rate.percent });
    });
  }
}
