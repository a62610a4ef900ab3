import { Controller, Get, Logger, Param, ParseIntPipe, Post, Query } from '@nestjs/common';
import { EventPattern, MessagePattern, Payload } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhNode, GwyhServer, OnGwyhMissed, OnGwyhUndelivered } from 'nestjs-gwyh';
import { registerGwyhMetrics } from 'nestjs-gwyh/prometheus';
import { register } from 'prom-client';
import { ProductsService } from './products.service.js';

@Controller()
export class MessagesController {
  private readonly orders: string[] = [];

  constructor(
    private readonly products: ProductsService,
    private readonly client: GwyhClientProxy,
    private readonly node: GwyhNode,
    server: GwyhServer,
  ) {
    registerGwyhMetrics({ node, client, server });
  }

  @Post('orders')
  placeOrder(@Query('name') name: string) {
    return this.client.emit('order.placed', name);
  }

  @EventPattern('order.placed')
  recordOrder(@Payload() name: string) {
    this.orders.push(name);
  }

  @OnGwyhMissed()
  reportMissed() {
    Logger.error('Events were missed.');
  }

  @OnGwyhUndelivered()
  reportUndelivered() {
    Logger.error('An event was not delivered.');
  }

  @Get('orders')
  listOrders() {
    return this.orders;
  }

  @Get('names/:id')
  requestName(@Param('id', ParseIntPipe) id: number) {
    // @nestjs/observe 0.3.3 warns if a process serves its own request, because the trace is already open.
    const [other] = this.node.members();
    return this.client.send('product.name', id, { member: other.id });
  }

  @MessagePattern('product.name')
  async findName(@Payload() id: number) {
    return (await this.products.findOne(id)).name;
  }

  @Get('metrics')
  scrape() {
    return register.metrics();
  }
}
