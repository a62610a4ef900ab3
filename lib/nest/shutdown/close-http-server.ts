/** Node.js closes only the connections that are idle at the moment, so this is repeated at this interval, ms. */
const IDLE_CHECK_MS = 50;

export interface ClosableServer {
  readonly listening: boolean;
  close(onClosed: () => void): unknown;
  /** An HTTP/2 server lacks it. */
  closeIdleConnections?(): void;
}

/** Refuses new connections, and waits up to `timeoutMs` for the open requests. A stream or a WebSocket never ends. */
export async function closeHttpServer(server: ClosableServer | undefined, timeoutMs: number): Promise<void> {
  if (!server?.listening) return;
  const idleCheck = setInterval(() => server.closeIdleConnections?.(), IDLE_CHECK_MS);
  await new Promise<void>(resolve => {
    setTimeout(resolve, timeoutMs).unref();
    server.close(resolve);
  });
  clearInterval(idleCheck);
}
