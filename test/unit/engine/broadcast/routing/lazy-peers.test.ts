import { describe, expect, it } from 'vitest';
import { chooseLazyPeers } from '../../../../../lib/engine/broadcast/routing/peer-selection.js';
import { ForwardingMode } from '../../../../../lib/engine/wire/frame.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';

const { lazy, silent } = ForwardingMode;

/** The positions of the pruned links that are lazy after a choice. By default a link is silent and well measured. */
function lazyOf(specs, { choices = 2, repairedRatio = 0, seed = 1 } = {}) {
  const links = specs.map(({ roundTripMs, behindMs = 0, count = 6, ...rest }, position) => ({
    position,
    peer: { roundTrip: { smoothedMs: roundTripMs } },
    comparison: { behindMs, count },
    receiveMode: silent,
    isIndependent: true,
    ...rest,
  }));
  const modes = chooseLazyPeers(links, choices, repairedRatio, new SeededRandom(seed).fill);
  return modes.filter(([, mode]) => mode === lazy).map(([link]) => link.position);
}

const FOUR = [10, 20, 30, 40].map(roundTripMs => ({ roundTripMs }));

describe('the lazy links', () => {
  it.each([
    ['is the one with the least lag plus round trip', { behindMs: 9 }, {}, [1]],
    ['depends on another source than this node', { isIndependent: false }, {}, [1]],
    ['stays against a link that is less than 3 ms better', {}, { receiveMode: lazy }, [1]],
    ['gives way to a link that is more than 3 ms better', {}, { receiveMode: lazy, behindMs: 2 }, [0]],
    [
      'stays as a second one until six of its IHAVEs were compared',
      {},
      { receiveMode: lazy, behindMs: 9, count: 5 },
      [0, 1],
    ],
  ])('have a best one that %s', (_, first, second, positions) => {
    expect(
      lazyOf([
        { roundTripMs: 10, ...first },
        { roundTripMs: 12, ...second },
      ]),
    ).toEqual(positions);
  });

  it.each([
    [0.009, [0]],
    [0.01, [0, 1]],
    [0.05, [0, 1, 2]],
  ])('with a share of %d retransmitted are %j', (repairedRatio, positions) => {
    expect(lazyOf(FOUR, { repairedRatio })).toEqual(positions);
  });

  it('include any one of the others on trial at every fourth choice', () => {
    const trials = Array.from({ length: 30 }, (_, seed) => lazyOf(FOUR, { choices: 5, seed }).join());
    expect(new Set(trials)).toEqual(new Set(['0,1', '0,2', '0,3']));
  });
});
