import type { INestApplicationContext } from '@nestjs/common';
import { IoAdapter } from '@nestjs/platform-socket.io';
import { GwyhNode } from '../../index.js';
import { createAdapter, type GwyhAdapterOptions, resolveAdapterOptions } from './create-adapter.js';

/**
 * The options of `GwyhIoAdapter`.
 *
 * @publicApi
 */
export interface GwyhIoAdapterOptions extends GwyhAdapterOptions {
  /** Default: the application's `GwyhNode`. For a named module, pass `app.get(getGwyhToken(name, GwyhNode))`. */
  readonly node?: GwyhNode;
  /** Passed to Nest's `IoAdapter`, in versions that have the option. */
  readonly maxConcurrentMessages?: number;
  /** Passed to Nest's `IoAdapter`, in versions that have the option. */
  readonly maxWaitingMessages?: number;
}

const DEFAULT_PATH = 'socket.io';

/**
 * Connects an application's gateways to those of the other instances:
 * `app.useWebSocketAdapter(new GwyhIoAdapter(app))`. Throws a GwyhOptionsError for an invalid option.
 *
 * @publicApi
 */
export class GwyhIoAdapter extends IoAdapter {
  private readonly node: GwyhNode;
  private readonly settings: Required<GwyhAdapterOptions>;
  private readonly serverPaths: string[] = [];

  /** Throws a GwyhOptionsError for an unknown or invalid option. */
  constructor(app: INestApplicationContext, options: GwyhIoAdapterOptions = {}) {
    const { node, maxConcurrentMessages, maxWaitingMessages, ...others } = options;
    super(app, { maxConcurrentMessages, maxWaitingMessages });
    this.node = node ?? app.get(GwyhNode);
    this.settings = resolveAdapterOptions(others);
  }

  override createIOServer(
    port: Parameters<IoAdapter['createIOServer']>[0],
    options?: Parameters<IoAdapter['createIOServer']>[1],
  ): ReturnType<IoAdapter['createIOServer']> {
    const adapter = createAdapter(this.node, { ...this.settings, key: this.nextKey(options?.path) });
    return super.createIOServer(port, { ...options!, adapter: options?.adapter ?? adapter });
  }

  /** Keeps apart the servers that Nest creates for other paths and ports. Ports may differ between instances. */
  private nextKey(givenPath: string | undefined): string {
    const path = givenPath?.replace(/^\/|\/$/g, '') ?? DEFAULT_PATH;
    const earlier = this.serverPaths.filter(each => each === path).length;
    this.serverPaths.push(path);
    return path === DEFAULT_PATH && earlier === 0 ? this.settings.key : `${this.settings.key} /${path} ${earlier}`;
  }
}
