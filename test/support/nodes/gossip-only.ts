/** Makes a node that has not started announce no interest, as if it were still starting. */
export function announceNoInterest(node) {
  Object.defineProperty(node.parts.handlers.interest, 'current', { value: undefined });
}

/** Makes a running node gossip its events, however few the listeners are. Returns a function that ends that. */
export function alwaysGossip(node) {
  const { audiences } = node.running.messaging.events.sender;
  const member = {};
  audiences.unknown.add(member);
  audiences.invalidate();
  return () => {
    audiences.unknown.delete(member);
    audiences.invalidate();
  };
}
