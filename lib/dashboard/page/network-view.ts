import type { MemberView, Snapshot } from '../snapshot.js';
import { ClusterMap } from './cluster-map.js';
import { byId, onRowSelected, setText } from './elements.js';
import { drawDetails, drawMembers, drawProbe } from './panels.js';
import { Selection } from './selection.js';

const { compare } = new Intl.Collator('en', { numeric: true });

type Identity = Pick<MemberView, 'id' | 'name'>;

/** The latest click on one of a member's buttons. */
interface Outcome {
  readonly member: Identity;
  readonly label: string;
  /** Undefined until the server has answered. */
  text?: string;
}

/** The members, their links and the path of a probe. */
export class NetworkView {
  private readonly map = new ClusterMap(byId('map'), id => this.select(id));
  private readonly chosen = new Selection<Identity>('network');
  private outcomes: Outcome[] = [];
  private members: readonly MemberView[] = [];
  private selected: MemberView | undefined;

  constructor(private readonly redraw: () => void) {
    const { map } = this;
    onRowSelected(byId('members'), id => this.select(id));
    byId('filter').addEventListener('input', redraw);
    byId('send-probe').addEventListener('click', () => void this.post('probe', 'Send probe'));
    byId('actions').addEventListener('click', ({ target, detail: clicks }) => {
      // By the second click of a double click, another button may have taken the place of the first.
      if (clicks > 1) return;
      void this.post('action', (target as Element).textContent);
    });
    byId('zoom-in').addEventListener('click', () => map.zoom(1.4));
    byId('zoom-out').addEventListener('click', () => map.zoom(1 / 1.4));
    byId('fit').addEventListener('click', () => map.fit());
  }

  draw({ members: unsorted, probe }: Snapshot): void {
    const all = unsorted.toSorted(
      (a, b) =>
        Number(a.isVisitor) - Number(b.isVisitor) ||
        compare(a.zone, b.zone) ||
        compare(a.service, b.service) ||
        compare(a.name, b.name),
    );
    const members = all.filter(({ isVisitor }) => !isVisitor);
    this.members = members;
    // No other member takes the place of one that has gone, because the buttons would then act on that one.
    const chosen = this.chosen.value ?? members.at(0);
    const selected = chosen && this.find(chosen);
    this.selected = selected;
    if (selected !== undefined) this.choose(selected);
    setText(byId('name'), selected?.name ?? (chosen ? `${chosen.name} is not a member now` : 'No members'));
    const outcome = this.outcomeOf(selected);
    setText(byId('outcome'), outcome ? (outcome.text ?? `${outcome.label} …`) : '');
    drawProbe(probe);
    drawMembers(members, selected);
    // A visitor is shown only if the probe passed through it.
    const shown = all.filter(
      ({ id, isVisitor }) => !isVisitor || all.some(({ arrival }) => arrival?.receivedFrom === id),
    );
    drawDetails(shown, selected);
    this.map.draw(shown, selected?.id, probe?.originId);
  }

  /** A restarted member has a new id. */
  private find({ id, name }: Identity): MemberView | undefined {
    return this.members.find(member => member.id === id) ?? this.members.find(member => member.name === name);
  }

  private choose({ id, name }: Identity): void {
    this.chosen.value = { id, name };
  }

  private outcomeOf(member: MemberView | undefined): Outcome | undefined {
    return member && this.outcomes.findLast(outcome => this.find(outcome.member) === member);
  }

  private select(id: string): void {
    const member = this.members.find(each => each.id === id);
    if (member === undefined || member === this.selected) return;
    this.choose(member);
    this.redraw();
    byId('members').querySelector('[aria-current=true]')?.scrollIntoView({ block: 'nearest' });
  }

  private async post(path: string, label: string): Promise<void> {
    const member = this.selected;
    const previous = this.outcomeOf(member);
    const isRunning = previous?.label === label && previous.text === undefined;
    if (member === undefined || isRunning) return;
    const outcome: Outcome = { member, label };
    this.outcomes = [...this.outcomes.filter(each => each !== previous), outcome];
    this.redraw();
    outcome.text = await fetch(`${path}?${new URLSearchParams({ member: member.id, label })}`, { method: 'POST' })
      .then(response => response.text())
      .catch(() => `"${label}" got no answer. The dashboard process may have ended.`);
    this.redraw();
  }
}
