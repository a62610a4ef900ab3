import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  MAX_MEMBERS,
  MAX_TOMBSTONES,
  MemberTable,
  TOMBSTONE_MS,
} from '../../../../lib/engine/membership/member-table.js';
import {
  isLive,
  MAX_SUSPECTERS,
  MEMBER_STATES,
  type MemberRecord,
  type MemberState,
  recordHash,
} from '../../../../lib/engine/base/member.js';
import { endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { checkTable } from '../../../support/engine/invariants.js';

/** A record whose address and zone depend on its incarnation. */
function recordOf(
  number: number,
  incarnation = 1,
  state: MemberState = 'up',
  suspectedBy: number[] = [7],
): MemberRecord {
  const record = { id: idOf(number), incarnation, state, endpoint: endpointOf(number), zone: `zone-${incarnation}` };
  return state === 'suspect' ? { ...record, suspectedBy: suspectedBy.map(idOf) } : record;
}

const anyRecord = fc
  .record({
    number: fc.nat(5),
    incarnation: fc.nat(2),
    state: fc.constantFrom(...MEMBER_STATES),
    suspectedBy: fc.subarray([10, 11, 12, 13, 14], { minLength: 1, maxLength: MAX_SUSPECTERS }),
  })
  .map(({ number, incarnation, state, suspectedBy }) => recordOf(number, incarnation, state, suspectedBy));

const anyRecords = fc.array(anyRecord, { maxLength: 30 });

function tableOf(...batches: MemberRecord[][]): MemberTable {
  const table = new MemberTable();
  for (const record of batches.flat()) {
    table.merge(record, 0);
    checkTable(table);
  }
  return table;
}

/** The table's contents. */
function viewOf(table: MemberTable): unknown {
  return Array.from({ length: 6 }, (_, number) => {
    const member = table.get(idOf(number));
    return member && [member.incarnation, member.state, member.zone, member.endpoint, member.suspectedBy];
  });
}

let table: MemberTable;

beforeEach(() => {
  table = new MemberTable();
});

describe('merging', () => {
  it('gives the same whatever the order', async () => {
    await fc.assert(
      fc.property(
        anyRecords.chain(records =>
          fc.tuple(fc.constant(records), fc.shuffledSubarray(records, { minLength: records.length })),
        ),
        ([records, shuffled]) => {
          expect(viewOf(tableOf(shuffled))).toEqual(viewOf(tableOf(records)));
          expect(tableOf(shuffled).digest).toBe(tableOf(records).digest);
        },
      ),
      { seed: 1, numRuns: 300 },
    );
  });

  it('gives the same however the records are gathered on the way', async () => {
    await fc.assert(
      fc.property(anyRecords, anyRecords, anyRecords, (a, b, c) => {
        const viaOthers = (records: MemberRecord[]) =>
          [0, 1, 2, 3, 4, 5].flatMap(number => tableOf(records).get(idOf(number)) ?? []);
        const left = tableOf(viaOthers([...a, ...b]), c);
        const right = tableOf(a, viaOthers([...b, ...c]));
        expect(viewOf(left)).toEqual(viewOf(right));
      }),
      { seed: 2, numRuns: 200 },
    );
  });

  it('changes nothing the second time', async () => {
    await fc.assert(
      fc.property(anyRecords, records => {
        const once = tableOf(records);
        const twice = tableOf(records, records);
        expect(viewOf(twice)).toEqual(viewOf(once));
        expect(twice.digest).toBe(once.digest);
      }),
      { seed: 3 },
    );
  });

  it('returns the merge result', () => {
    expect(table.merge(recordOf(1, 5), 0)).toBe('new');
    expect(table.merge(recordOf(1, 5), 0)).toBe('known');
    expect(table.merge(recordOf(1, 5, 'down'), 0)).toBe('changed');
    expect(table.merge(recordOf(1, 5), 0)).toBe('stale');
    expect(table.merge(recordOf(1, 6), 0)).toBe('changed');
    expect(table.merge(recordOf(1, 5, 'left'), 0)).toBe('stale');
  });

  it('does not take in a member of unknown address, but keeps the address it knows', () => {
    const unknown = { ...recordOf(1, 6), endpoint: undefined };
    expect(table.merge(unknown, 0)).toBe('unreachable');
    table.merge(recordOf(1, 5), 0);
    expect(table.merge(unknown, 0)).toBe('changed');
    expect(table.get(idOf(1))).toMatchObject({ incarnation: 6, endpoint: endpointOf(1) });
  });

  it('reports a new suspecter as a confirmation, and changes nothing else', () => {
    expect(table.merge(recordOf(1, 5, 'suspect', [12]), 100)).toBe('new');
    expect(table.merge(recordOf(1, 5, 'suspect', [11]), 200)).toBe('confirmed');
    expect(table.merge(recordOf(1, 5, 'suspect', [11, 12]), 300)).toBe('known');
    expect(table.merge(recordOf(1, 5, 'suspect', [13, 14]), 400)).toBe('confirmed');
    expect(table.merge(recordOf(1, 5, 'suspect', [14]), 500)).toBe('known');
    expect(table.get(idOf(1))).toMatchObject({ suspectedBy: [11, 12, 13].map(idOf), changedAt: 100 });
  });

  it('clears the suspecters when a member refutes or is down', () => {
    table.merge(recordOf(1, 5, 'suspect'), 0);
    table.merge(recordOf(1, 6), 0);
    expect(table.get(idOf(1))!.suspectedBy).toEqual([]);
    table.merge(recordOf(1, 6, 'suspect'), 0);
    table.merge(recordOf(1, 6, 'down'), 0);
    expect(table.get(idOf(1))!.suspectedBy).toEqual([]);
  });

  it('keeps what is known of the path to a member through all its states', () => {
    table.merge(recordOf(1, 5), 0);
    table.get(idOf(1))!.remember({ roundTripMs: 12 });
    for (const [incarnation, state] of [
      [5, 'suspect'],
      [5, 'down'],
      [6, 'up'],
    ] as const) {
      table.merge(recordOf(1, incarnation, state), 0);
    }
    expect(table.get(idOf(1))!.roundTripMs).toBe(12);
  });
});

describe('the live members', () => {
  it('are sorted by id and exclude tombstones', async () => {
    await fc.assert(
      fc.property(anyRecords, records => {
        const { live } = tableOf(records);
        expect(live.map(member => member.id)).toEqual(live.map(member => member.id).toSorted());
        expect(live.every(member => isLive(member.state))).toBe(true);
      }),
      { seed: 4 },
    );
  });

  it('are found by what comes after an id', () => {
    for (const number of [2, 4, 6]) table.merge(recordOf(number), 0);
    expect([1, 2, 3, 6, 7].map(number => table.positionAfter(idOf(number)))).toEqual([0, 1, 1, 3, 3]);
  });

  it('have a digest that is that of their ids and incarnations', async () => {
    await fc.assert(
      fc.property(anyRecords, records => {
        const merged = tableOf(records);
        const digest = merged.live.reduce((sum, member) => (sum ^ recordHash(member.id, member.incarnation)) >>> 0, 0);
        expect(merged.digest).toBe(digest);
      }),
      { seed: 5 },
    );
  });

  it('are limited in number; those that are known go on changing', () => {
    for (let number = 0; number < MAX_MEMBERS; number++) table.merge(recordOf(number), 0);
    expect(table.merge(recordOf(MAX_MEMBERS), 0)).toBe('full');
    expect(table.merge(recordOf(5, 2), 0)).toBe('changed');
    expect(table.merge(recordOf(7, 1, 'down'), 0)).toBe('changed');
    expect(table.merge(recordOf(MAX_MEMBERS), 0)).toBe('new');
    expect(table.merge(recordOf(7, 2), 0)).toBe('full');
    checkTable(table);
  });
});

describe('a member that is forgotten', () => {
  it.each(['up', 'suspect', 'down', 'left'] as const)('while it is %s leaves nothing behind', state => {
    table.merge(recordOf(1, 5), 0);
    const digest = table.digest;
    table.merge(recordOf(2, 5, state), 0);
    table.forget(table.get(idOf(2))!);
    checkTable(table);
    expect(table.get(idOf(2))).toBeUndefined();
    expect([table.live.length, table.tombstoneCount, table.lostCount, table.digest]).toEqual([1, 0, 0, digest]);
  });

  it('returns with the next update, of any incarnation', () => {
    table.merge(recordOf(1, 5), 0);
    table.forget(table.get(idOf(1))!);
    expect(table.merge(recordOf(1, 4), 0)).toBe('new');
  });
});

describe('the neighbours of a member', () => {
  it.each([
    [[2], 2, [2, 2, 2]],
    [[2, 5], 2, [2, 5, 5]],
    [[2, 5, 7, 9], 5, [5, 2, 7]],
    [[2, 5, 7, 9], 2, [2, 9, 5]],
    [[2, 5, 7, 9], 9, [9, 7, 2]],
  ])('among %j are those beside it on the ring: of %d it is %j', (members, of, neighbours) => {
    for (const number of members) table.merge(recordOf(number, 1), 0);
    table.merge(recordOf(6, 1, 'down'), 0);
    expect(table.withNeighbours(table.get(idOf(of))!).map(({ id }) => id)).toEqual(neighbours.map(idOf));
  });
});

describe('an id outside the table', () => {
  it.each([
    // Members, suspects, the id, its neighbours.
    [[2], [2], 5, [2]],
    [[2, 5, 7, 9], [], 6, [5, 7]],
    [[2, 5, 7, 9], [7], 6, [5, 7, 9]],
    [[2, 5, 7, 9], [9], 0xa, [7, 9, 2]],
    [[2, 5, 7, 9], [2, 9], 1, [7, 9, 2, 5]],
    [
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 0xa, 0xb],
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 0xa, 0xb],
      0xc,
      [1, 2, 3, 4, 5, 7, 8, 9, 0xa, 0xb],
    ],
  ])('among %j skips a limited number of the suspects %j: %d is beside %j', (members, doubted, id, beside) => {
    for (const number of members) table.merge(recordOf(number, 1, doubted.includes(number) ? 'suspect' : 'up'), 0);
    const found = members.filter(number => table.isBeside(idOf(id), table.get(idOf(number))!));
    expect(found).toEqual(beside.toSorted((a, b) => a - b));
  });
});

describe('the check', () => {
  it('counts the suspects', () => {
    for (const [number, state] of (['up', 'suspect', 'down', 'suspect'] as const).entries()) {
      table.merge(recordOf(number, 5, state), 0);
    }
    expect([checkTable(table), checkTable(table)]).toEqual([2, 2]);
  });

  it('looks at all members again when one came or went', () => {
    for (const number of [1, 2, 3]) table.merge(recordOf(number, 5), 0);
    checkTable(table);
    table.get(idOf(1))!.state = 'down';
    table.merge(recordOf(4, 5), 0);
    expect(() => checkTable(table)).toThrow(`member ${idOf(1)} is down and on the ring`);
  });
});

describe('lost members', () => {
  it('are those who are down, not those who left', () => {
    table.merge(recordOf(1, 5, 'down'), 0);
    table.merge(recordOf(2, 5, 'left'), 0);
    table.merge(recordOf(3, 5, 'down'), 0);
    checkTable(table);
    expect(table.lostCount).toBe(2);
    expect(table.lost().map(({ id }) => id)).toEqual([idOf(1), idOf(3)]);
  });

  it('are lost no more when they come back, or turn out to have left', () => {
    table.merge(recordOf(1, 5, 'down'), 0);
    table.merge(recordOf(2, 5, 'down'), 0);
    table.merge(recordOf(1, 6), 0);
    table.merge(recordOf(2, 5, 'left'), 0);
    checkTable(table);
    expect([table.lostCount, table.lost()]).toEqual([0, []]);
  });
});

describe('tombstones', () => {
  it('keep delayed updates from reviving a member', () => {
    table.merge(recordOf(1, 5, 'left'), 0);
    expect(table.merge(recordOf(1, 5), 1_000)).toBe('stale');
    expect([table.live.length, table.tombstoneCount]).toEqual([0, 1]);
  });

  it('are forgotten after a day', () => {
    table.merge(recordOf(1, 5, 'down'), 0);
    table.merge(recordOf(2, 5, 'down'), TOMBSTONE_MS - 1);
    expect(table.tombstoneCount).toBe(2);
    table.merge(recordOf(3, 5, 'down'), TOMBSTONE_MS);
    expect(table.get(idOf(1))).toBeUndefined();
    expect(table.tombstoneCount).toBe(2);
    checkTable(table);
  });

  it('are limited in number: the oldest go', () => {
    for (let number = 0; number <= MAX_TOMBSTONES; number++) table.merge(recordOf(number, 1, 'left'), number);
    expect(table.tombstoneCount).toBe(MAX_TOMBSTONES);
    expect([table.get(idOf(0)), table.get(idOf(1))?.id]).toEqual([undefined, idOf(1)]);
    checkTable(table);
  });

  it('are told apart from live members by their address as well', () => {
    table.merge(recordOf(1, 5, 'down'), 0);
    expect(table.hasEndpoint(endpointOf(1))).toBe(true);
    expect(table.hasEndpoint(endpointOf(2))).toBe(false);
  });
});
