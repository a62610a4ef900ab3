import { describe, expect, it } from 'vitest';
import { BOX, layOutGraph } from '../../../../lib/dashboard/page/graph-layout.js';
import { densityOf, layOut } from '../../../../lib/dashboard/page/layout.js';

const pointOf = ({ x, y }) => `${Math.round(x)},${Math.round(y)}`;
const pointsOf = points => points.map(pointOf).join(' ');

describe('the map of members', () => {
  it('has rings for up to 12 members, and grids for up to 80', () => {
    expect([12, 13, 80, 81].map(densityOf)).toEqual(['ring', 'grid', 'grid', 'dense']);
  });

  it.each([
    ['the only member at the top', [1], '0,-200'],
    ['the members of one zone around the centre', [4], '-141,141 -141,-141 141,-141 141,141'],
    ['two zones side by side', [1, 1], '-228,0 228,0'],
    ['three zones in a triangle', [1, 1, 1], '0,-219 228,110 -228,110'],
    ['four zones in the corners', [1, 1, 1, 1], '-228,-190 228,-190 228,190 -228,190'],
    ['the members of a zone around its place', [2, 1], '-228,75 -228,-75 228,0'],
  ])('puts %s', (_, sizes, points) => {
    expect(pointsOf(layOut(sizes, 'ring').flat())).toBe(points);
  });

  it('gives a large zone a larger ring, and moves the zones apart for it', () => {
    const [large, [single]] = layOut([5, 1], 'ring');
    expect(pointOf(single)).toBe('293,0');
    expect(large.map(({ x, y }) => Math.round(Math.hypot(x + single.x, y)))).toEqual(Array(5).fill(120));
  });

  it.each([
    ['20 members in 4 rows of 5', [20], 'grid', ['0,0 336,216']],
    ['100 members in 10 rows of 10 smaller cells', [100], 'dense', ['0,0 423,333']],
    [
      'four zones in a square',
      [9, 9, 9, 9],
      'grid',
      ['0,0 168,144', '282,0 450,144', '0,268 168,412', '282,268 450,412'],
    ],
    ['a small zone below a large one', [12, 2], 'grid', ['0,0 420,72', '0,196 84,196']],
  ])('puts %s', (_, sizes, density, corners) => {
    expect(layOut(sizes, density).map(zone => pointsOf([zone[0], zone.at(-1)]))).toEqual(corners);
  });
});

/** Lays out boxes of 200 by 104 and labels of 112 by 52. An arrow such as `01` leads from box 0 to box 1. */
function graphOf(count, arrows, isVertical = false) {
  const edges = (arrows.match(/\d\d/g) ?? []).map(pair => [...pair].map(Number));
  return layOutGraph(Array(count).fill(BOX), edges, isVertical);
}

const columnsOf = ({ boxes }) => boxes.map(({ x }) => (x - 100) / 380);
const startOf = ({ path }) =>
  path
    .match(/[\d.]+/g)
    .slice(0, 2)
    .map(Number);
const endOf = ({ path }) =>
  path
    .match(/[\d.]+/g)
    .slice(-2)
    .map(Number);

describe('the graph of services', () => {
  it('leads an arrow from the caller through its label, and straight into the callee', () => {
    const { width, height, boxes, edges } = graphOf(2, '01');
    expect([width, height, pointsOf([boxes[0], edges[0].label, boxes[1]])]).toEqual([580, 104, '100,52 290,52 480,52']);
    expect(edges[0].path).toBe('M200 52L200 52C217 52 217 52 234 52L234 52L346 52L346 52C359 52 359 52 372 52L380 52');
  });

  it('can run from top to bottom', () => {
    const { width, height, boxes, edges } = graphOf(2, '01', true);
    expect([width, height, pointsOf([boxes[0], edges[0].label, boxes[1]])]).toEqual([
      200,
      328,
      '100,52 100,164 100,276',
    ]);
  });

  it('lets a loop leave and return on two lanes', () => {
    const [{ path }] = graphOf(1, '00').edges;
    expect(path).toBe('M200 41L200 41C217 41 217 41 234 41L234 41L234 63L234 63C221 63 221 63 208 63L200 63');
  });

  it('centres a caller before its callees, and gives each arrow its own place at the box', () => {
    const { boxes, edges } = graphOf(3, '01 02');
    expect(pointsOf(boxes)).toBe('100,111 480,52 480,170');
    expect(pointsOf(edges.map(({ label }) => label))).toBe('290,78 290,144');
    expect(edges.map(edge => `${startOf(edge)} ${endOf(edge)}`)).toEqual(['200,100 380,52', '200,122 380,170']);
  });

  it('lets arrows arrive in the order of their callers', () => {
    const { boxes, edges } = graphOf(3, '12 02');
    expect(pointsOf(boxes)).toBe('100,52 100,170 480,111');
    expect(edges.map(edge => `${startOf(edge)} ${endOf(edge)}`)).toEqual(['200,170 380,122', '200,52 380,100']);
  });

  it('spreads many arrows over no more than 80 % of a side', () => {
    const { boxes, edges } = graphOf(9, '01 02 03 04 05 06 07 08');
    const offsets = [-3.5, -2.5, -1.5, -0.5, 0.5, 1.5, 2.5, 3.5].map(i => expect.closeTo((i * 0.8 * 104) / 8));
    expect(edges.map(edge => startOf(edge)[1] - boxes[0].y)).toEqual(offsets);
  });

  it('lets an arrow touch a box that is lower than its neighbour', () => {
    const tall = { ...BOX, height: 204 };
    const { boxes, edges } = layOutGraph(
      [BOX, tall, BOX, tall],
      [
        [0, 2],
        [1, 3],
      ],
      true,
    );
    expect(boxes.map(({ y }) => y)).toEqual([102, 102, 426, 426]);
    expect(edges.map(edge => `${startOf(edge)[1]} to ${endOf(edge)[1]}`)).toEqual(['154 to 374', '204 to 324']);
  });

  it.each([
    ['a chain with a shortcut', '02 01 12', [0, 1, 2]],
    ['a chain against the order of the names', '21 10', [2, 1, 0]],
    ['a short and a long way', '03 12 23', [0, 0, 1, 2]],
    ['a long and a short way', '01 13 23', [0, 1, 0, 2]],
    ['a cycle with a caller outside', '01 10 21', [2, 1, 0]],
    ['a cycle whose first service also calls itself', '00 01 10', [0, 1]],
    ['an idle service beside two callees', '01 02', [0, 1, 1, 0]],
    ['an idle service beside two callers', '02 12', [0, 0, 1, 1]],
    ['five idle services', '', [0, 0, 0, 0, 0]],
    ['six idle services', '', [0, 1, 0, 1, 0, 1]],
    ['21 idle services', '', Array(7).fill([0, 1, 2]).flat()],
  ])('puts callers first, and idle services where there is room: %s', (_, arrows, columns) => {
    expect(columnsOf(graphOf(columns.length, arrows))).toEqual(columns);
  });

  it('puts the label of a long arrow beside its caller, and leads the arrow past the boxes between', () => {
    const { boxes, edges } = graphOf(3, '01 12 02 20');
    expect(edges.map(({ label }) => label.x)).toEqual([290, 670, 290, 670]);
    expect(edges.map(edge => `${startOf(edge)[0]} to ${endOf(edge)[0]}`).slice(2)).toEqual([
      '200 to 760',
      '760 to 200',
    ]);
    for (const { path } of edges.slice(2)) {
      const passesAt = Number(/L480 ([\d.]+)/.exec(path)[1]);
      expect(Math.abs(passesAt - boxes[1].y)).toBeGreaterThan(BOX.height / 2);
    }
  });

  it('reorders callees and callers so that their arrows do not cross', () => {
    expect(pointsOf(graphOf(4, '03 12').boxes)).toBe('100,52 100,170 480,170 480,52');
    const heights = graphOf(5, '03 14 23').boxes.map(({ y }) => y);
    const isBelow = (a, b) => heights[a] > heights[b];
    expect([isBelow(1, 0), isBelow(1, 2)]).toEqual([isBelow(4, 3), isBelow(4, 3)]);
  });
});
