export interface Point {
  readonly x: number;
  readonly y: number;
}

/** How much is written at each member: its name, its service and the end of its name, or that end alone. */
export type Density = 'ring' | 'grid' | 'dense';

/** The room of one member and its label. */
const CELLS = { grid: { x: 84, y: 72 }, dense: { x: 47, y: 37 } };
const ZONE_GAP = { x: 30, y: 52 };

/** The shape of the map, width to height. */
const ASPECT = 1.25;

export function densityOf(members: number): Density {
  if (members <= 12) return 'ring';
  return members <= 80 ? 'grid' : 'dense';
}

/** The positions of each zone's members. Unlike those of a force layout, they stay still. */
export function layOut(zoneSizes: readonly number[], density: Density): Point[][] {
  return density === 'ring' ? layOutRings(zoneSizes) : layOutGrids(zoneSizes, CELLS[density]);
}

/** Zones around the origin, and members on a ring, so that each link can be followed. */
function layOutRings(zoneSizes: readonly number[]): Point[][] {
  const zones = zoneSizes.length;
  const radiusOf = (size: number): number => Math.max(zones === 1 ? 200 : 75, 24 * size);
  const distance = zones === 1 ? 0 : (1.2 * radiusOf(Math.max(...zoneSizes)) + 100) / Math.sin(Math.PI / zones);
  return zoneSizes.map((size, zone) => {
    const direction =
      (2 * Math.PI * zone) / zones - (zones === 2 ? Math.PI : zones === 4 ? 0.75 * Math.PI : Math.PI / 2);
    return Array.from({ length: size }, (_, i) => {
      const radius = size === 1 && zones > 1 ? 0 : radiusOf(size);
      const angle = direction + (2 * Math.PI * (i - (size - 1) / 2)) / size;
      return {
        x: 1.2 * distance * Math.cos(direction) + radius * Math.cos(angle),
        y: distance * Math.sin(direction) + radius * Math.sin(angle),
      };
    });
  });
}

/** A grid of zones, each a grid of members, with the numbers of columns that fill the map best. */
function layOutGrids(zoneSizes: readonly number[], cell: Point): Point[][] {
  const largest = Math.max(...zoneSizes);
  let best = { extent: Infinity, zonesPerRow: 1, columns: 1, zone: cell };
  for (let zonesPerRow = 1; zonesPerRow <= zoneSizes.length; zonesPerRow++) {
    for (let columns = 1; columns <= largest; columns++) {
      const zone = { x: columns * cell.x + ZONE_GAP.x, y: Math.ceil(largest / columns) * cell.y + ZONE_GAP.y };
      const extent = Math.max(zonesPerRow * zone.x, ASPECT * Math.ceil(zoneSizes.length / zonesPerRow) * zone.y);
      if (extent < best.extent) best = { extent, zonesPerRow, columns, zone };
    }
  }
  const { zonesPerRow, columns, zone } = best;
  return zoneSizes.map((size, z) =>
    Array.from({ length: size }, (_, i) => ({
      x: (z % zonesPerRow) * zone.x + (i % columns) * cell.x,
      y: Math.floor(z / zonesPerRow) * zone.y + Math.floor(i / columns) * cell.y,
    })),
  );
}
