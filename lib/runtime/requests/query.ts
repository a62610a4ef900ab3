import {
  GwyhArgumentError,
  GwyhMessageTooLargeError,
  GwyhOptionsError,
  isApplicationNamespace,
} from '../../shared/index.js';
import { parseService } from '../config/application.js';
import type { NodeSettings } from '../config/node-settings.js';
import { delay } from '../config/scalars.js';
import { parseTags } from '../config/tags.js';
import { parseZones } from '../config/zones.js';
import { patternOfName } from '../monitoring/statistics/pattern-of-name.js';
import type { Account } from '../messaging/memory-budget.js';
import { encodeRequest, isBytes, type HandlerName, handlerName } from '../messaging/messages.js';
import type { RequestOptions } from '../messaging/request-types.js';
import type { RouteQuery } from '../routing/load-balancing/router.js';

const MAX_CACHED_NAMES = 1_024;

/** What a layer above the node knows of its requests. */
export interface CallOptions extends RequestOptions {
  /** Whether a reply reports an error, for layers that encode their own. The balancer avoids members that keep failing. */
  readonly isFailure?: (reply: Uint8Array) => boolean;
  /** Memory that the layer holds for an open request. */
  readonly overheadBytes?: number;
  /** Requests with the same key go to the same member while it answers. */
  readonly key?: string | undefined;
}

/** The validated arguments of a request. */
export interface Query extends RouteQuery {
  /** Its name in the statistics, if it is counted there. */
  readonly pattern: string | undefined;
  readonly runsApplicationCode: boolean;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
  readonly isIdempotent: boolean;
  readonly isFailure: CallOptions['isFailure'];
  readonly overheadBytes: number;
  readonly key: string | undefined;
  readonly account: Account;
}

type KnownName = HandlerName & Account & Pick<Query, 'pattern' | 'runsApplicationCode'>;

export class QueryParser {
  private readonly names = new Map<string, KnownName>();

  constructor(private readonly settings: NodeSettings) {}

  /** Copies the payload. Throws a GwyhOptionsError, a GwyhMessageTooLargeError, or the reason of an aborted signal. */
  parse(name: string, payload: Uint8Array, options: CallOptions): Query {
    const { maxMessageBytes, requestTimeoutMs, network } = this.settings;
    const { namespace = '', member, signal, advertised = true, idempotent = false } = options;
    const handler = this.handlerOf(namespace, name);
    if (!isBytes(payload)) throw new GwyhArgumentError('payload', payload, 'use a Uint8Array or Buffer.');
    if (payload.length > maxMessageBytes) throw new GwyhMessageTooLargeError(payload.length, maxMessageBytes);
    if (member !== undefined && (typeof member !== 'string' || !/^[0-9a-f]{32}$/.test(member))) {
      throw new GwyhOptionsError('member', member, 'use an "id" from members().');
    }
    if (signal !== undefined && typeof signal?.addEventListener !== 'function') {
      throw new GwyhOptionsError('signal', signal, 'use an AbortSignal.');
    }
    if (typeof idempotent !== 'boolean') throw new GwyhOptionsError('idempotent', idempotent, 'use true or false.');
    signal?.throwIfAborted();
    const zones = options.zones === undefined ? undefined : [...parseZones(options.zones)];
    const tags = options.tags === undefined ? undefined : Object.entries(parseTags(options.tags, 'tags'));
    const service = options.service === undefined ? undefined : parseService(options.service, 'service');
    const isPlain = advertised && service === undefined && zones === undefined && tags === undefined;
    return {
      handler,
      pattern: handler.pattern,
      runsApplicationCode: handler.runsApplicationCode,
      body: encodeRequest(handler, payload),
      startedAt: network.now(),
      timeoutMs: options.timeoutMs === undefined ? requestTimeoutMs : delay(options.timeoutMs, 'timeoutMs'),
      zones,
      tags,
      member,
      service,
      mustAdvertise: advertised && member === undefined,
      isIdempotent: idempotent,
      isFailure: options.isFailure,
      overheadBytes: options.overheadBytes ?? 0,
      key: options.key,
      account: handler,
      routeId: isPlain ? handler.fullName : JSON.stringify([handler.fullName, advertised, zones, tags, service]),
    };
  }

  private handlerOf(namespace: string, name: string): KnownName {
    let handler = this.names.get(name);
    if (handler?.namespace === namespace) return handler;
    const parsed = handlerName(namespace, name);
    const pattern = patternOfName(parsed.fullName)?.pattern;
    handler = { ...parsed, bytes: 0, pattern, runsApplicationCode: isApplicationNamespace(namespace) };
    if (this.names.size >= MAX_CACHED_NAMES) this.names.clear();
    this.names.set(name, handler);
    return handler;
  }
}
