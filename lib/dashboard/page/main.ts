import type { MemberView, Snapshot } from '../snapshot.js';
import { ClusterMap } from './cluster-map.js';
import { byId, setText } from './elements.js';
import { drawDetails, drawMembers, drawProbe, drawTotals } from './panels.js';

const REFRESH_MS = 500;
const TIMEOUT_MS = 10_000;

const { compare } = new Intl.Collator('en', { numeric: true });
const map = new ClusterMap(byId('map'), select);
let snapshot: Snapshot = { cluster: '', isConnected: false, members: [] };
let selected: MemberView | undefined;

function draw(): void {
  const all = snapshot.members.toSorted(
    (a, b) => Number(a.isVisitor) - Number(b.isVisitor) || compare(a.zone, b.zone) || compare(a.name, b.name),
  );
  const members = all.filter(({ isVisitor }) => !isVisitor);
  // A restarted member has a new id.
  selected =
    members.find(({ id }) => id === selected?.id) ?? members.find(({ name }) => name === selected?.name) ?? members[0];
  setText(byId('cluster'), snapshot.cluster);
  drawTotals(members);
  drawProbe(members, snapshot.probeOrigin);
  drawMembers(members, selected);
  // A visitor is shown only if the probe passed through it.
  const shown = all.filter(
    ({ id, isVisitor }) => !isVisitor || all.some(({ arrival }) => arrival?.receivedFrom === id),
  );
  drawDetails(shown, selected);
  map.draw(shown, selected?.id, snapshot.probeOrigin);
}

function select(id: string | undefined): void {
  selected = snapshot.members.find(member => member.id === id && !member.isVisitor) ?? selected;
  setText(byId('outcome'), '');
  draw();
  document.querySelector('[aria-current=true]')?.scrollIntoView({ block: 'nearest' });
}

async function refresh(): Promise<void> {
  try {
    const response = await fetch('snapshot', { signal: AbortSignal.timeout(TIMEOUT_MS) });
    snapshot = (await response.json()) as Snapshot;
  } catch {
    return setText(byId('alert'), 'The dashboard process does not answer. Showing the last known state.');
  }
  setText(byId('alert'), snapshot.isConnected ? '' : 'Not connected to any other member. Run "nestjs-gwyh doctor".');
  draw();
}

async function post(path: string, label: string): Promise<void> {
  if (selected === undefined) return;
  setText(byId('outcome'), `${label} …`);
  const sending = fetch(`${path}?${new URLSearchParams({ member: selected.id, label })}`, { method: 'POST' });
  setText(byId('outcome'), await sending.then(response => response.text()).catch(String));
}

byId('members').addEventListener('focusin', ({ target }) => select((target as HTMLElement).dataset.key));
byId('members').addEventListener('keydown', event => {
  const row = event.target as HTMLElement;
  const next = {
    ArrowDown: row.nextElementSibling,
    ArrowUp: row.previousElementSibling,
    Home: byId('members').firstElementChild,
    End: byId('members').lastElementChild,
  }[event.key];
  if (next !== undefined) event.preventDefault();
  if (next instanceof HTMLElement) next.focus();
});
byId('filter').addEventListener('input', draw);
byId('send-probe').addEventListener('click', () => void post('probe', 'Send probe'));
byId('actions').addEventListener('click', ({ target }) => void post('action', (target as HTMLElement).textContent));
byId('zoom-in').addEventListener('click', () => map.zoom(1.4));
byId('zoom-out').addEventListener('click', () => map.zoom(1 / 1.4));
byId('fit').addEventListener('click', () => map.fit());

for (;;) {
  if (!document.hidden) await refresh().catch(reportError);
  await new Promise(resolve => setTimeout(resolve, REFRESH_MS));
}
