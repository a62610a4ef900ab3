import { type OnGatewayConnection, WebSocketGateway, WebSocketServer } from '@nestjs/websockets';
import { GwyhNode, OnGwyhMissed } from 'nestjs-gwyh';
import type { Server, Socket } from 'socket.io';
import { ProductStore } from './product-store.js';
import type { Product } from './product.js';

/** Keeps the product lists of all browsers current, whichever instance they are connected to. */
@WebSocketGateway()
export class ProductsGateway implements OnGatewayConnection {
  @WebSocketServer()
  private readonly server!: Server;

  constructor(
    private readonly store: ProductStore,
    private readonly node: GwyhNode,
  ) {}

  async handleConnection(socket: Socket): Promise<void> {
    socket.emit('instance', this.instanceName);
    socket.emit('products', await this.store.all());
  }

  /** `GwyhIoAdapter` carries this to the clients of the other instances. */
  announce(product: Product): void {
    this.server.emit('product', product, this.instanceName);
  }

  @OnGwyhMissed()
  async resend(): Promise<void> {
    this.server.local.emit('products', await this.store.all());
  }

  private get instanceName(): string {
    return this.node.tags.name ?? `process ${process.pid}`;
  }
}
