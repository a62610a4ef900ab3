/** The node answers at once, as one does that has just caught up. */
export function announceDelay(node, seconds) {
  Object.defineProperty(node.running.engine.context.pressure, 'delaySeconds', { value: seconds });
}
