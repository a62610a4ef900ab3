import { encodeRequest, handlerName } from '../../../../lib/runtime/messaging/messages.js';
import { RoutingLab } from '../routing/lab.js';

const ANSWERS = ['draining', 'busy', 'noHandler', 'tooLarge', 'unknownRequest', 'complete', 'failed'];

/** Options for a handler of the library's own. */
export const INTERNAL = { namespace: 'gwyh.cache' };

/** A server with a send queue of 4 MiB, and one caller. By default, its `job` handler leaves requests `open`. */
export class ServerLab extends RoutingLab {
  readonly server = this.messaging.server;
  readonly caller = this.add();
  readonly open = [];
  private lastId = 0;

  constructor(private readonly options = {}) {
    super({ maxSendQueueBytes: 2 ** 22, maxMessageBytes: 2 ** 20 });
    this.serve('job', options);
  }

  /** The ids of the requests that have started. */
  get started() {
    return this.open.map(({ id }) => id);
  }

  serve(name: string, { handle = _request => {}, ...options } = {}) {
    this.parts.handlers.add(name, request => (this.open.push(request), handle(request)), options);
  }

  /** Has a request arrive, and returns its id. They count from 1. */
  request({ name = 'job', bytes = 1, from = this.caller, kind = 'request', id = ++this.lastId } = {}) {
    from.send(kind, id, encodeRequest(handlerName(this.options.namespace ?? '', name), new Uint8Array(bytes)));
    return id;
  }

  /** Has `job` reply with this size once, so that the server expects such replies. */
  expectReplies(bytes: number) {
    this.request({ id: 999 });
    this.open.pop().end(new Uint8Array(bytes));
  }

  /** The kinds of its messages since the last call, without the replies. */
  answers() {
    return this.take(ANSWERS).map(({ kind }) => kind);
  }
}
