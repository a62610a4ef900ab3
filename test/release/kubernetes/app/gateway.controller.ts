import { Controller, Get, Param } from '@nestjs/common';
import { GwyhClientProxy } from 'nestjs-gwyh';
import { PricesService } from './prices.service.js';

@Controller()
export class GatewayController {
  constructor(
    private readonly prices: PricesService,
    private readonly client: GwyhClientProxy,
  ) {}

  @Get('read/:id')
  readPrice(@Param('id') id: string) {
    return this.prices.find(id);
  }

  @Get('raise/:id')
  raisePrice(@Param('id') id: string) {
    return this.prices.raise(id);
  }

  @Get('ask/:id')
  askForPrice(@Param('id') id: string) {
    return this.client.send('price', id);
  }

  @Get('order/:id')
  placeOrder(@Param('id') id: string) {
    return this.client.emit('invoice.due', id);
  }
}
