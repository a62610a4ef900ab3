import { type OnGatewayConnection, type OnGatewayInit, WebSocketGateway, WebSocketServer } from '@nestjs/websockets';
import { GwyhNode, OnGwyhMissed } from 'nestjs-gwyh';
import type { Server, Socket } from 'socket.io';
import { ProductStore } from './product-store.js';
import type { Product } from './product.js';

/**
 * Keeps the product lists of all browsers current, whichever instance they are connected to. The short pings let a page
 * notice within 5 s that its instance stands still.
 */
@WebSocketGateway({ pingInterval: 2_000, pingTimeout: 3_000 })
export class ProductsGateway implements OnGatewayInit, OnGatewayConnection {
  @WebSocketServer()
  private readonly server!: Server;

  constructor(
    private readonly store: ProductStore,
    private readonly node: GwyhNode,
  ) {}

  afterInit(): void {
    // Changes from before the join do not arrive.
    this.node.on('ready', () => this.resend());
    // An instance may have crashed between a write and its announcement.
    this.node.on('down', () => this.resend());
  }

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
