import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BOX, LABEL, layOutGraph } from '../../../lib/dashboard/page/graph-layout.js';

const size = fc.nat(200).map(extra => ({ ...BOX, height: BOX.height + extra }));

const graphs = fc.integer({ min: 1, max: 12 }).chain(count => {
  const id = fc.nat(count - 1);
  return fc.tuple(
    fc.array(size, { minLength: count, maxLength: count }),
    fc.array(fc.tuple(id, id), { maxLength: 20 }),
    fc.boolean(),
  );
});

const overlaps = (a, b) => 2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height;

it('keeps boxes and labels apart and inside the picture, with cycles, loops and idle services too', async () => {
  await fc.assert(
    fc.property(graphs, ([sizes, edges, isVertical]) => {
      const layout = layOutGraph(sizes, edges, isVertical);
      const items = [
        ...layout.boxes.map((at, i) => ({ ...at, ...sizes[i] })),
        ...layout.edges.map(({ label }) => ({ ...label, ...LABEL })),
      ];
      const isInside = ({ x, y, width, height }) =>
        Math.min(x, layout.width - x) > width / 2 - 1 && Math.min(y, layout.height - y) > height / 2 - 1;
      expect(items).toHaveLength(sizes.length + edges.length);
      expect(items.filter(a => !isInside(a) || items.some(b => a !== b && overlaps(a, b)))).toEqual([]);
      expect(layout.edges.map(({ path }) => path).join()).not.toContain('NaN');
    }),
    { seed: 1 },
  );
});
