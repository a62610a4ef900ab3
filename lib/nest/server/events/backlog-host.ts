import { type BacklogHost, transportInternalsOf } from '../../../runtime/internal.js';
import type { GwyhNode } from '../../../runtime/index.js';

/** Reads the node's properties only when an event waits, because a mock may lack them. */
export function backlogHostOf(node: GwyhNode): BacklogHost {
  const internals = transportInternalsOf(node);
  return {
    get clock() {
      return node.clock;
    },
    get isClosed() {
      return node.isClosed;
    },
    scheduler: internals.handlerScheduler,
    handlersBehind: origin => internals.handlersBehind(origin),
    reportMissed: info => internals.reportMissed(info),
  };
}
