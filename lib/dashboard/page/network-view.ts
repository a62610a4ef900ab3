import type { MemberView, Snapshot } from '../snapshot.js';
import { ClusterMap } from './cluster-map.js';
import { byId, onRowSelected, setText } from './elements.js';
import { drawDetails, drawMembers, drawProbe } from './panels.js';

const { compare } = new Intl.Collator('en', { numeric: true });

/** The members, their links and the path of a probe. */
export class NetworkView {
  private readonly map = new ClusterMap(byId('map'), id => this.select(id));
  private members: readonly MemberView[] = [];
  private selected: MemberView | undefined;

  constructor(private readonly redraw: () => void) {
    const { map } = this;
    onRowSelected(byId('members'), id => this.select(id));
    byId('filter').addEventListener('input', redraw);
    byId('send-probe').addEventListener('click', () => void this.post('probe', 'Send probe'));
    byId('actions').addEventListener(
      'click',
      ({ target }) => void this.post('action', (target as Element).textContent),
    );
    byId('zoom-in').addEventListener('click', () => map.zoom(1.4));
    byId('zoom-out').addEventListener('click', () => map.zoom(1 / 1.4));
    byId('fit').addEventListener('click', () => map.fit());
  }

  draw({ members: unsorted, probeOrigin }: Snapshot): void {
    const all = unsorted.toSorted(
      (a, b) =>
        Number(a.isVisitor) - Number(b.isVisitor) ||
        compare(a.zone, b.zone) ||
        compare(a.service, b.service) ||
        compare(a.name, b.name),
    );
    const members = all.filter(({ isVisitor }) => !isVisitor);
    this.members = members;
    const { id: lastId, name: lastName } = this.selected ?? {};
    // A restarted member has a new id.
    const selected =
      members.find(({ id }) => id === lastId) ?? members.find(({ name }) => name === lastName) ?? members[0];
    this.selected = selected;
    drawProbe(members, probeOrigin);
    drawMembers(members, selected);
    // A visitor is shown only if the probe passed through it.
    const shown = all.filter(
      ({ id, isVisitor }) => !isVisitor || all.some(({ arrival }) => arrival?.receivedFrom === id),
    );
    drawDetails(shown, selected);
    this.map.draw(shown, selected?.id, probeOrigin);
  }

  private select(id: string): void {
    if (id === this.selected?.id) return;
    this.selected = this.members.find(member => member.id === id) ?? this.selected;
    setText(byId('outcome'), '');
    this.redraw();
    byId('members').querySelector('[aria-current=true]')?.scrollIntoView({ block: 'nearest' });
  }

  private async post(path: string, label: string): Promise<void> {
    if (this.selected === undefined) return;
    setText(byId('outcome'), `${label} …`);
    const sending = fetch(`${path}?${new URLSearchParams({ member: this.selected.id, label })}`, { method: 'POST' });
    setText(byId('outcome'), await sending.then(response => response.text()).catch(String));
  }
}
