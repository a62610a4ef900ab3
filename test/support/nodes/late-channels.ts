/** Holds back a node's channel messages, as a slow way would, while preambles and all other messages pass. */
export function holdChannelMessages(node) {
  const { channels } = node['parts'];
  const deliver = channels.deliverAhead.bind(channels);
  const held = [];
  channels.deliverAhead = (...message) => void held.push(message);
  return {
    release: (count = Infinity) => held.splice(0, count).forEach(message => deliver(...message)),
    discard: () => void held.splice(0),
  };
}
