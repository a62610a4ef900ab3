/** A `PathModel` with one latency, which records each datagram. It drops those above `mtu`, and those that `drops` names. */
export function recordingPaths(latencyMs: number, mtu = Infinity) {
  const paths = {
    mtu,
    drops: _datagram => false,
    sent: [],
    arrival(from, to, bytes, now) {
      const datagram = { from, to, bytes };
      paths.sent.push(datagram);
      return bytes > paths.mtu || paths.drops(datagram) ? Infinity : now + latencyMs;
    },
    received: (_host, _bytes, now) => now,
  };
  return paths;
}
