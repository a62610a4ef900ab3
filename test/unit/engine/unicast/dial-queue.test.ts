import { beforeEach, expect, it } from 'vitest';
import { MAX_PENDING } from '../../../../lib/engine/crypto/handshake/initiator.js';
import { RESERVED_DIALS } from '../../../../lib/engine/unicast/dial-queue.js';
import { endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';

const WAITING = 10;
const numbers = (from, count) => Array.from({ length: count }, (_, i) => from + i);

let engine, dialled, first;

function report(state, ...members) {
  const records = members.map(number => ({
    id: idOf(number),
    incarnation: 1,
    endpoint: endpointOf(number),
    zone: 'a',
  }));
  engine.introduce(
    0,
    records.map(record => ({ ...record, state })),
  );
}

/** The members that have been sent a Hello since the last call. None of them answers. */
function takeDialled() {
  const addresses = [];
  for (let transmit; (transmit = engine.nextTransmit());) addresses.push(transmit.to.address);
  return dialled.filter(number => addresses.includes(endpointOf(number).address));
}

beforeEach(() => {
  ({ engine } = new VirtualCluster().add());
  dialled = numbers(1, MAX_PENDING + WAITING);
  report('up', ...dialled);
  for (const number of dialled) engine.probe(0, idOf(number));
  first = takeDialled();
});

it('starts queued dials in order as dialled members go down, and leaves room for other dials', () => {
  expect(first).toEqual(numbers(1, MAX_PENDING));
  report('down', ...numbers(1, RESERVED_DIALS));
  expect(takeDialled()).toEqual([]);
  report('down', 100, 101);
  expect(takeDialled()).toEqual(numbers(MAX_PENDING + 1, 2));
});

it('does not dial a member that has left while it was queued', () => {
  report('left', MAX_PENDING + 1, ...numbers(1, RESERVED_DIALS + 1));
  expect(takeDialled()).toEqual([MAX_PENDING + 2]);
});

it('gives free places to the retries of queued dials, while silent members hold most of the others', () => {
  report('down', ...numbers(1, RESERVED_DIALS));
  expect(takeDialled()).toEqual([]);
  const queued = numbers(MAX_PENDING + 1, WAITING);
  const retried = [];
  for (let now = 50; now <= 500; now += 50) {
    engine.timeout(now, 0);
    retried.push(...takeDialled().filter(number => queued.includes(number)));
  }
  expect(new Set(retried)).toEqual(new Set(queued));
});
