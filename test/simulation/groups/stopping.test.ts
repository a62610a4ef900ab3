import { describe, expect, it } from 'vitest';
import * as main from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { COLUMNS, JOBS, ROWS, runCell } from './stopping-table.js';

/**
 * How many jobs may neither run nor become dead letters. The columns are jobs of 0.1, 2 and 5 s with a kill after 5 s,
 * then after 10 s, and then after 30 s. The other rows lose none.
 */
const MAX_LOST = {
  'the emitter stops first, shop stores, keys': [0, 14, 16, 0, 8, 14, 0, 0, 10],
  'the emitter stops first, shop stores, no keys': [0, 10, 16, 0, 0, 12, 0, 0, 6],
  'the emitter stops first, worker stores, keys': [0, 18, 18, 0, 0, 0, 0, 0, 0],
  'the emitter stops first, worker stores, no keys': [0, 16, 18, 0, 10, 16, 0, 0, 0],
  'the emitter stops first, nobody stores, keys': [12, 18, 18, 12, 18, 18, 12, 18, 18],
  'the emitter stops first, nobody stores, no keys': [0, 16, 18, 0, 10, 16, 0, 8, 14],
  'the emitter stops between the workers, shop stores, keys': [0, 12, 14, 0, 6, 12, 0, 0, 8],
  'the emitter stops between the workers, shop stores, no keys': [0, 11, 16, 0, 4, 12, 0, 0, 9],
  'the emitter stops between the workers, worker stores, keys': [0, 16, 16, 0, 0, 0, 0, 0, 0],
  'the emitter stops between the workers, worker stores, no keys': [0, 11, 17, 0, 9, 14, 0, 0, 0],
  'the emitter stops between the workers, nobody stores, keys': [8, 16, 16, 8, 16, 16, 8, 16, 16],
  'the emitter stops between the workers, nobody stores, no keys': [0, 11, 17, 0, 9, 14, 0, 8, 13],
  'the emitter stops last, worker stores, keys': [16, 18, 18, 16, 18, 18, 16, 18, 18],
  'the emitter stops last, worker stores, no keys': [0, 16, 18, 0, 14, 16, 0, 14, 16],
  'the emitter stops last, nobody stores, keys': [16, 18, 18, 16, 18, 18, 16, 18, 18],
  'the emitter stops last, nobody stores, no keys': [0, 16, 18, 0, 14, 16, 0, 14, 16],
  'all stop together, shop stores, keys': [0, 18, 0, 0, 0, 0, 0, 0, 0],
  'all stop together, shop stores, no keys': [0, 16, 0, 0, 0, 0, 0, 0, 0],
  'all stop together, worker stores, keys': [0, 18, 18, 0, 0, 0, 0, 0, 0],
  'all stop together, worker stores, no keys': [0, 16, 18, 0, 10, 16, 0, 0, 0],
  'all stop together, nobody stores, keys': [16, 18, 18, 16, 18, 18, 16, 18, 18],
  'all stop together, nobody stores, no keys': [0, 16, 18, 0, 10, 16, 0, 8, 14],
};

describe.each(ROWS)('$name', row => {
  const cells = COLUMNS.map((column, index) => ({ ...column, maxLost: MAX_LOST[row.name]?.[index] ?? 0 }));

  it.each(cells)('a kill after $killMs ms loses up to $maxLost jobs of $jobMs ms, all logged', async cell => {
    const { ran, stored, vanished } = await runCell({ ...main, VirtualNetwork }, row, cell);
    expect(JOBS - ran - stored).toBeLessThanOrEqual(cell.maxLost);
    expect(vanished).toBe(0);
  });
});
