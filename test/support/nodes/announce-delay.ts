import { PressureLevel } from '../../../lib/engine/index.js';

/** The node answers at once, as one does that has just caught up. */
export function announceDelay(node, seconds) {
  Object.defineProperty(node.running.engine.context.ownDelay, 'seconds', { value: seconds });
}

/** The node acts as in a severe shortage of CPU from now on, although it has enough. */
export function assumeSevereShortage(node) {
  const { pressure } = node.running.engine.context;
  pressure.level = () => PressureLevel.severe;
  pressure.isCalm = () => false;
}
