import { beforeEach, describe, expect, it } from 'vitest';
import { formatEndpoint, type Endpoint } from '../../../../lib/engine/base/endpoint.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import {
  JOIN_RETRY_MS,
  REJOIN_MS,
  SEEDS_AT_ONCE,
  Seeds,
  VACANT_SEED_MS,
} from '../../../../lib/engine/membership/seeds.js';
import { EngineLab, endpointOf, idOf, tap } from '../../../support/engine/engine-lab.js';

let lab: EngineLab;
let table: MemberTable;
let seeds: Seeds;
let dialled: { to: string; at: number }[];

function startSeeds(overrides: ConstructorParameters<typeof EngineLab>[0] = {}): void {
  lab = new EngineLab(overrides);
  dialled = [];
  table = new MemberTable();
  tap(lab.handshakes, 'dial', (at, to) => dialled.push({ to: formatEndpoint(to), at }));
  seeds = new Seeds(lab.context, lab.peers, table, lab.handshakes);
}

beforeEach(() => startSeeds());

/** Sets the state of a member at this address. */
function learn(number: number, state: 'up' | 'left' = 'up'): void {
  table.merge({ id: idOf(number), incarnation: 1, state, endpoint: endpointOf(number), zone: 'here' }, 0);
}

const endpoints = (...numbers: number[]): Endpoint[] => numbers.map(endpointOf);
const names = (...numbers: number[]) => endpoints(...numbers).map(formatEndpoint);
const dialledNames = () => dialled.map(dial => dial.to);

describe('while the node has no peers', () => {
  it('all seeds are dialled at once, and again every second', () => {
    seeds.set(endpoints(1, 2, 3), 0);
    lab.advanceTo(2 * JOIN_RETRY_MS);
    expect(dialledNames()).toEqual([...names(1, 2, 3), ...names(1, 2, 3), ...names(1, 2, 3)]);
    expect(new Set(dialled.map(dial => dial.at))).toEqual(new Set([0, JOIN_RETRY_MS, 2 * JOIN_RETRY_MS]));
  });

  it('a long list is dialled in parts, and over time the whole of it', () => {
    const many = endpoints(...Array.from({ length: 30 }, (_, i) => i + 1));
    seeds.set(many, 0);
    lab.advanceTo(0);
    expect(new Set(dialledNames()).size).toBe(SEEDS_AT_ONCE);
    lab.advanceTo(60_000);
    expect(new Set(dialledNames()).size).toBe(30);
  });

  it('our own address among them is passed over', () => {
    startSeeds({ bound: () => endpointOf(2) });
    seeds.set(endpoints(1, 2), 0);
    lab.advanceTo(JOIN_RETRY_MS);
    expect(new Set(dialledNames())).toEqual(new Set(names(1)));
  });

  it('a seed that turned out to be ourselves is passed over for a minute, and then tried again', () => {
    seeds.set(endpoints(1, 2), 0);
    seeds.markSelf(endpointOf(1), 0);
    lab.advanceTo(REJOIN_MS - 1);
    expect(new Set(dialledNames())).toEqual(new Set(names(2)));
    lab.advanceTo(REJOIN_MS + JOIN_RETRY_MS);
    expect(dialledNames()).toContain(names(1)[0]);
  });

  it('nothing is dialled without seeds', () => {
    seeds.set([], 0);
    lab.advanceTo(60_000);
    expect(dialled).toEqual([]);
  });
});

describe('while the names of the seeds are not resolved', () => {
  it('the node cannot assume that its peers are the whole cluster', () => {
    lab.meet(9);
    expect(seeds.answersUntil(100)).toBe(Infinity);
  });

  it('all seeds are dialled on resolution, even if the node has a peer', () => {
    lab.meet(9);
    seeds.set(endpoints(1, 2, 3), 100);
    expect(dialledNames()).toEqual(names(1, 2, 3));
    expect(seeds.answersUntil(100)).toBe(100 + JOIN_RETRY_MS);
  });

  it('and all are peers by then, or are known by another address, there is nothing to wait for', () => {
    lab.meet(1);
    seeds.set(endpoints(1, 2), 100);
    seeds.answered(endpointOf(2), idOf(1), 150);
    expect(seeds.answersUntil(150)).toBe(-Infinity);
  });
});

describe('while the node has peers', () => {
  beforeEach(() => {
    seeds.set([], 0);
    lab.meet(1);
    for (const number of [1, 2, 3]) learn(number);
    seeds.set(endpoints(1, 2, 3), 0);
  });

  it('a seed without a live member is dialled more often', () => {
    lab.advanceTo(1_000);
    dialled.length = 0;
    learn(3, 'left');
    seeds.vacated(endpointOf(3), 1_000);
    lab.advanceTo(1_000 + 10 * REJOIN_MS);
    expect(new Set(dialledNames())).toEqual(new Set(names(3)));
    // Three members share the work.
    expect((10 * REJOIN_MS) / dialled.length).toBeGreaterThan(0.8 * 3 * VACANT_SEED_MS);
    expect((10 * REJOIN_MS) / dialled.length).toBeLessThan(1.2 * 3 * VACANT_SEED_MS);
  });

  it('a member of a large cluster dials a vacant seed less often than once a minute', () => {
    for (let number = 4; number <= 240; number++) learn(number);
    learn(3, 'left');
    lab.advanceTo(1_000);
    dialled.length = 0;
    lab.advanceTo(1_000 * REJOIN_MS);
    const share = (1_000 * REJOIN_MS) / (240 * VACANT_SEED_MS);
    const count = dialledNames().filter(name => name === names(3)[0]).length;
    expect(count / share).toBeGreaterThan(0.7);
    expect(count / share).toBeLessThan(1.3);
  });

  it('a member of a large cluster dials a new address at once', () => {
    for (let number = 4; number <= 240; number++) learn(number);
    for (const number of [241, 242, 243]) {
      seeds.set(endpoints(number), number);
      lab.advanceTo(number);
    }
    expect(dialledNames().slice(-3)).toEqual(names(241, 242, 243));
  });

  it('one seed that is no peer is dialled about once a minute, for ever', () => {
    lab.advanceTo(10 * REJOIN_MS);
    expect(dialled.length).toBeGreaterThanOrEqual(9);
    expect(dialled.length).toBeLessThanOrEqual(12);
    expect(new Set(dialledNames())).toEqual(new Set(names(2, 3)));
    const gaps = dialled.slice(1).map((dial, i) => dial.at - dialled[i]!.at);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(0.9 * REJOIN_MS);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(1.1 * REJOIN_MS);
  });

  it('a new list is tried at once', () => {
    lab.advanceTo(1_000);
    dialled.length = 0;
    seeds.set(endpoints(9), 1_000);
    lab.advanceTo(1_000);
    expect(dialledNames()).toEqual(names(9));
  });

  it('all are dialled again when the last peer has gone', () => {
    lab.advanceTo(1_000);
    dialled.length = 0;
    lab.peers.remove(lab.peers.all().next().value!);
    seeds.rejoin(1_000);
    lab.advanceTo(1_000 + JOIN_RETRY_MS);
    expect(dialledNames()).toEqual(names(1, 2, 3));
  });
});
