import { describe, expect, it } from 'vitest';
import { RelaySearch } from '../../../../lib/engine/unicast/relay-search.js';
import { RelayFlag } from '../../../../lib/engine/wire/unicast-frames.js';
import { frameOf, MEMBER, UnicastLab } from '../../../support/engine/unicast-lab.js';

const { dial, spread, confined } = RelayFlag;
const RESERVE = 8_192;

/** The links are numbered from 2. Each frame costs 300 bytes for each hop. */
function createSearch(options = [{}, {}, {}, {}]) {
  const lab = new UnicastLab();
  const links = options.map((each, index) => lab.link(2 + index, each));
  const search = new RelaySearch(MEMBER, lab.relays, lab.budget);
  const send = (occasion, now = 0, isConfined = false) => {
    search.send(occasion, frameOf(), links, isConfined, now);
    return lab.takeCopies();
  };
  return { lab, links, search, send };
}

const via = (flags, ...numbers) => numbers.map(number => [number, flags]);

describe('a relay search', () => {
  it.each([
    [{ name: 'cold' }, RESERVE + 3_000, via(spread, 2, 3)],
    [{ name: 'cold' }, RESERVE + 2_999, via(spread, 2)],
    [{ name: 'loss' }, RESERVE + 600, via(dial, 2)],
    [{ name: 'loss' }, RESERVE + 599, []],
    [{ name: 'overdue', count: 2 }, RESERVE + 1_200, via(0, 2, 3)],
    [{ name: 'overdue', count: 2 }, RESERVE + 1_199, via(0, 2)],
    [{ name: 'overdue', count: 2 }, 600, via(0, 2)],
    [{ name: 'overdue', count: 2 }, 599, []],
    [{ name: 'overdue', count: 2, hasFreeCopy: true }, 0, via(0, 2)],
    [{ name: 'overdue', count: 3 }, 20_000, via(0, 3, 4)],
    [{ name: 'overdue', count: 5 }, 20_000, via(0, 2, 5)],
    [{ name: 'silence', ms: 100 }, 20_000, [...via(dial, 2, 3), ...via(0, 4, 5)]],
    [{ name: 'silence', ms: 100 }, RESERVE, via(dial, 2, 3)],
    [{ name: 'silence', ms: 100 }, 1_199, via(dial, 2)],
    [{ name: 'silence', ms: 999 }, 0, []],
    [{ name: 'silence', ms: 1_000, hasFreeCopy: true }, 0, via(dial, 2)],
    [{ name: 'silence', ms: 1_999, hasFreeCopy: true }, 0, via(dial, 2)],
    [{ name: 'silence', ms: 2_000, hasFreeCopy: true }, 0, via(dial, 3)],
    [{ name: 'shortcut', ms: 40 }, RESERVE + 1_200, via(dial, 2, 3)],
    [{ name: 'shortcut', ms: 40 }, RESERVE + 1_199, []],
  ])('for %j with a budget of %i bytes sends %j', (occasion, bytes, copies) => {
    const { lab, send } = createSearch();
    lab.spendDownTo(bytes);
    expect(send(occasion)).toEqual(copies);
  });

  it('tries the last relay first, until a reset', () => {
    const { links, search, send } = createSearch();
    search.lastRelay = links[2].id;
    expect(send({ name: 'loss' })).toEqual(via(dial, 4));
    search.reset();
    expect(send({ name: 'loss' })).toEqual(via(dial, 2));
  });
});

describe('a search for a cold path', () => {
  it("prefers the member's zone, and keeps those copies in it", () => {
    const { send } = createSearch([{}, {}, { zone: 'third' }, { zone: 'there' }]);
    expect(send({ name: 'cold' })).toEqual([
      [2, spread],
      [5, spread | confined],
    ]);
  });

  it("takes a link in the member's zone only once", () => {
    const { send } = createSearch([{ zone: 'there' }, {}]);
    expect(send({ name: 'cold' })).toEqual([
      [2, spread | confined],
      [3, spread],
    ]);
  });

  it.each([
    [900, via(spread, 2)],
    [899, []],
  ])('pays for the links of all zones elsewhere, with %i bytes', (bytes, copies) => {
    const { lab, send } = createSearch([{}, { zone: 'third' }]);
    lab.spendDownTo(RESERVE + bytes);
    expect(send({ name: 'cold' })).toEqual(copies);
  });

  it.each([
    [600, via(spread | confined, 4)],
    [599, []],
  ])("pays for one zone's links there, with %i bytes", (bytes, copies) => {
    const { lab, send } = createSearch([{}, { zone: 'third' }, { zone: 'there' }]);
    lab.spendDownTo(RESERVE + bytes);
    expect(send({ name: 'cold' })).toEqual(copies);
  });

  it.each([
    [false, spread],
    [true, spread | confined],
  ])('within one zone confines the copies only for a confined stream (%s)', (isConfined, flags) => {
    const { lab, send } = createSearch();
    lab.learn(MEMBER, 'here');
    expect(send({ name: 'cold' }, 0, isConfined)).toEqual(via(flags, 2, 3));
  });
});

describe('a search during a silence', () => {
  it('takes all links only once in each silence', () => {
    const { send } = createSearch();
    const counts = [
      [100, 100],
      [300, 300],
      [100, 401],
    ].map(([ms, now]) => send({ name: 'silence', ms }, now).length);
    expect(counts).toEqual([4, 2, 4]);
  });

  it.each([
    [400, 200],
    [10_000, 1_000],
  ])('of %i ms is due after %i ms', (silentMs, ms) => {
    const { search, send } = createSearch();
    send({ name: 'silence', ms: 100 });
    expect([ms - 1, ms].map(now => search.isSilenceDue(silentMs, now))).toEqual([false, true]);
  });
});

describe('a search for a shortcut', () => {
  const SHORTCUT = { name: 'shortcut', ms: 40 };

  function createSettled() {
    const created = createSearch();
    created.send(SHORTCUT, -1_000);
    created.send(SHORTCUT, 0);
    return created;
  }

  it('is due above 10 ms', () => {
    expect([10, 10.1].map(ms => createSearch().search.isShortcutDue(ms, 0))).toEqual([false, true]);
  });

  it('lets the links dial, and compete a second later', () => {
    const { search, send } = createSearch([{}]);
    expect(send(SHORTCUT)).toEqual(via(dial, 2));
    expect([999, 1_000].map(now => search.isShortcutDue(40, now))).toEqual([false, true]);
    expect(send(SHORTCUT, 1_000)).toEqual(via(0, 2));
  });

  it('is repeated after ten minutes', () => {
    const { search } = createSettled();
    expect([599_999, 600_000].map(now => search.isShortcutDue(40, now))).toEqual([false, true]);
  });

  it('is repeated when the round trip has grown above its lowest value', () => {
    const { search } = createSettled();
    expect([51, 52, 20, 40].map(ms => search.isShortcutDue(ms, 1_000))).toEqual([false, true, false, true]);
  });

  it('is repeated after a reset', () => {
    const { search } = createSettled();
    search.reset();
    expect(search.isShortcutDue(40, 1_000)).toBe(true);
  });

  it('stays due if the budget refuses it', () => {
    const { lab, search, send } = createSettled();
    lab.budget.drain(1_000);
    expect(send(SHORTCUT, 1_000)).toEqual([]);
    expect(search.isShortcutDue(40, 2_000)).toBe(true);
  });

  it('needs the budget for one link if there is only one', () => {
    const { lab, send } = createSearch([{}]);
    lab.spendDownTo(RESERVE + 600);
    expect(send(SHORTCUT)).toEqual(via(dial, 2));
  });

  it.each([
    [40, [1, 2, 31], [2, 3, 4]],
    [40, [1, 10, 11, 32], [3, 4]],
    [40, [20, 30, 32], [2, 3]],
    [40, [32], []],
    [4, [1, 1.5, 1.6, 4], [3, 4]],
  ])('on a path of %i ms, with links of %j ms, takes the links %j', (ms, linksMs, numbers) => {
    const { send } = createSearch(linksMs.map(each => ({ ms: each })));
    expect(send({ name: 'shortcut', ms })).toEqual(via(dial, ...numbers));
  });
});
