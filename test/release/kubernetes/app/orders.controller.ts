import { Controller } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { PricesService } from './prices.service.js';

@Controller()
export class OrdersController {
  constructor(private readonly prices: PricesService) {}

  @MessagePattern('price')
  findPrice(id: string) {
    return this.prices.find(id);
  }
}
