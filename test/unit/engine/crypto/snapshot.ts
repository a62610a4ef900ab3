import type { Endpoint } from '../../../../lib/engine/base/endpoint.js';
import type { LabNode } from './handshake/handshake-lab.js';
import { hexOf } from '../../../support/engine/seeded-random.js';

/** Excluded from snapshots: counters, scratch memory, cached values and a dial's failure reason. */
const NOT_STATE = new Set([
  'drops',
  'body',
  'address',
  'sentAt',
  'lastSkewMs',
  'soonest',
  'soonestIsStale',
  'undecryptableEventAt',
  'clockSkewEventAt',
  'lastCounter',
  'failure',
]);

/** The whole state of a node as text, how much randomness it has drawn included. */
export function snapshot(node: LabNode): string {
  return describeValue([node.handshakes, node.sessions, node.draws], new Set());
}

function describeValue(value: unknown, above: Set<object>): string {
  if (typeof value === 'function') return 'function';
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Uint8Array) return hexOf(value);
  if (above.has(value)) return 'cycle';
  above.add(value);
  const describeAll = (values: Iterable<unknown>) => `[${Array.from(values, v => describeValue(v, above)).join()}]`;
  let text: string;
  if (value instanceof Map || value instanceof Set || Array.isArray(value) || ArrayBuffer.isView(value)) {
    text = describeAll(value as unknown as Iterable<unknown>);
  } else {
    const fields = Object.entries(value).filter(([name]) => !NOT_STATE.has(name));
    text = `{${fields.map(([name, field]) => `${name}:${describeValue(field, above)}`).join()}}`;
  }
  above.delete(value);
  return text;
}

/** Returns the drop reason, plus a complaint if the datagram was answered, miscounted or changed any state. */
export function dropOf(node: LabNode, from: Endpoint, datagram: Uint8Array): string {
  const before = snapshot(node);
  const drops = { ...node.handshakes.drops };
  const reason = node.handshakes.receive(node.lab.now, from, datagram);
  if (reason === undefined) return 'not dropped';
  drops[reason]++;
  if (JSON.stringify(node.handshakes.drops) !== JSON.stringify(drops)) return `${reason}, but miscounted`;
  if (node.handshakes.outbox.transmits.shift() !== undefined) return `${reason}, but answered`;
  for (
    let event = node.handshakes.outbox.events.shift();
    event !== undefined;
    event = node.handshakes.outbox.events.shift()
  ) {
    // A drop may only emit the two warning events.
    if (event.type !== reason) return `${reason}, but with the event ${event.type}`;
    node.events.push({ ...event, at: node.lab.now });
  }
  return snapshot(node) === before ? reason : `${reason}, but with a change of state`;
}
