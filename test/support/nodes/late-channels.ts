/** Holds back a node's channel messages, as a slow way would, while preambles and all other messages pass. */
export function holdChannelMessages(node) {
  const { channels } = node['parts'];
  const deliver = channels.deliver.bind(channels);
  const held = [];
  channels.deliver = (...message) => void held.push(message);
  return {
    release: (count = Infinity) => held.splice(0, count).forEach(message => deliver(...message)),
    discard: () => void held.splice(0),
  };
}
