import type Cytoscape from 'cytoscape';
import type { MemberView } from '../snapshot.js';
import { formatMs, formatRatio, markOf, shorten } from './format.js';
import { type Density, densityOf, layOut } from './layout.js';
import { mapStyle } from './map-style.js';
import { routeTo } from './route.js';

declare const cytoscape: typeof Cytoscape;

const LOSSY = 0.01;
const MAX_FIT_ZOOM = 1.3;

export class ClusterMap {
  private readonly graph: Cytoscape.Core;
  /** The definition that each element was last drawn from, as JSON. */
  private drawn = new Map<string, string>();
  private density: Density = 'ring';
  /** False once the user has zoomed or panned, so that a joining member does not reset the view. */
  private isFitted = true;

  constructor(container: HTMLElement, onSelect: (id: string) => void) {
    this.graph = cytoscape({
      container,
      style: mapStyle('ring'),
      autoungrabify: true,
      autounselectify: true,
      minZoom: 0.05,
      maxZoom: 4,
    });
    this.graph.on('tap', '.member', event => onSelect(event.target.id()));
    this.graph.on('scrollzoom pinchzoom dragpan', () => {
      this.isFitted = false;
    });
    this.graph.on('resize', () => this.isFitted && this.fit());
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () =>
      this.graph.style(mapStyle(this.density)),
    );
  }

  draw(members: readonly MemberView[], selectedId: string | undefined, originId: string | undefined): void {
    const { graph } = this;
    const density = densityOf(members.length);
    if (density !== this.density) {
      this.density = density;
      graph.style(mapStyle(density));
    }
    // The map has no size while the other view is shown.
    if (graph.width() !== graph.container()!.clientWidth) graph.resize();
    const elements = [...nodesOf(members, selectedId, originId, density), ...edgesOf(members, selectedId)];
    const wanted = new Map(elements.map(element => [element.data.id!, JSON.stringify(element)]));
    const nodesBefore = graph.nodes().length;
    graph.batch(() => {
      graph
        .elements()
        .filter(element => !wanted.has(element.id()))
        .remove();
      for (const element of elements) {
        const id = element.data.id!;
        const existing = graph.getElementById(id);
        if (existing.empty()) graph.add(element);
        else if (wanted.get(id) !== this.drawn.get(id)) existing.json(element);
      }
    });
    this.drawn = wanted;
    if (this.isFitted && graph.nodes().length !== nodesBefore) this.fit();
  }

  fit(): void {
    this.isFitted = true;
    this.graph.fit(undefined, 20);
    if (this.graph.zoom() > MAX_FIT_ZOOM) this.graph.zoom(MAX_FIT_ZOOM).center();
  }

  /** Centres on the selected member, which is how the keyboard pans. */
  zoom(factor: number): void {
    this.isFitted = false;
    this.graph.zoom(this.graph.zoom() * factor).center(this.graph.nodes('.chosen'));
  }
}

function nodesOf(
  members: readonly MemberView[],
  selectedId: string | undefined,
  originId: string | undefined,
  density: Density,
): Cytoscape.ElementDefinition[] {
  const instances = members.filter(({ isVisitor }) => !isVisitor);
  const zones = [...new Set(instances.map(({ zone }) => zone))];
  const groups = zones.map(zone => instances.filter(member => member.zone === zone));
  const positions = layOut(
    groups.map(group => group.length),
    density,
  );
  const isRing = density === 'ring';
  return [
    ...zones.map((zone, z) => ({
      data: { id: `zone ${zone}`, label: `${zone} (${groups[z].length})` },
      // Labels face outwards, away from the links.
      classes: `zone ${isRing && positions[z].every(({ y }) => y > 0) ? 'below' : ''}`,
    })),
    ...groups.flatMap((group, z) =>
      group.map((member, i) => ({
        data: { id: member.id, parent: `zone ${member.zone}`, label: labelOf(member, density) },
        position: positions[z][i],
        classes: [
          'member',
          markOf(member),
          positions[z][i].y < 0 ? 'above' : '',
          member.id === originId ? 'origin' : '',
          member.id === selectedId ? 'chosen' : '',
        ].join(' '),
      })),
    ),
    ...members
      .filter(({ isVisitor }) => isVisitor)
      .map(({ id }, i) => ({
        data: { id, label: 'visitor' },
        position: { x: isRing ? 0 : -100, y: 60 * i },
        classes: 'member visitor',
      })),
  ];
}

/** Short enough for the member's cell. */
function labelOf({ name, service }: MemberView, density: Density): string {
  if (density === 'ring') return shorten(name, 18);
  return density === 'grid' ? `${shorten(service, 11)}\n${endOf(name, 11)}` : endOf(name, 6);
}

/** The last whole parts of a name that fit, such as the suffix of a pod or the end of an address. */
function endOf(name: string, maxLength: number): string {
  if (name.length <= maxLength) return name;
  return /(?<=[-.:]).+/.exec(name.slice(-maxLength - 1))?.[0] ?? name.slice(-maxLength);
}

/** One edge per pair of members. `probe` edges point the way the probe went, and `route` to the selected member. */
function edgesOf(members: readonly MemberView[], selectedId: string | undefined): Cytoscape.ElementDefinition[] {
  const byId = new Map(members.map(member => [member.id, member]));
  const edges = new Map<string, Cytoscape.ElementDefinition>();
  const add = (source: MemberView | undefined, target: MemberView, kind: string): void => {
    const pair = [source?.id, target.id].sort().join();
    if (source === undefined || edges.has(pair)) return;
    const near = target.id === selectedId ? target : source;
    const far = target.id === selectedId ? source : target;
    const ends = [...near.links.filter(({ id }) => id === far.id), ...far.links.filter(({ id }) => id === near.id)];
    const loss = Math.max(0, ...ends.map(({ lossShare }) => lossShare));
    const isChosen = near.id === selectedId && ends.length > 0;
    const label = isChosen ? formatMs(ends[0].roundTripMs) + (loss >= LOSSY ? `, ${formatRatio(loss)} loss` : '') : '';
    edges.set(pair, {
      data: { id: `${source.id} ${target.id}`, source: source.id, target: target.id, label },
      classes: `${kind} ${isChosen ? 'chosen' : ''} ${loss >= LOSSY ? 'lossy' : ''}`,
    });
  };
  const route = routeTo(byId.get(selectedId ?? ''), members);
  route.forEach((step, i) => add(route[i - 1], step, 'probe route'));
  for (const member of members) if (member.arrival) add(byId.get(member.arrival.receivedFrom), member, 'probe');
  for (const member of members) for (const { id } of member.links) add(byId.get(id), member, 'link');
  return [...edges.values()];
}
