import type { Snapshot } from '../snapshot.js';
import { CachesView, describePartition } from './cache-view.js';
import { byId, setText } from './elements.js';
import { describeAllMissed } from './missed.js';
import { NetworkView } from './network-view.js';
import { Selection } from './selection.js';
import { drawTotals } from './totals.js';
import { ServicesView } from './service-view.js';

const REFRESH_MS = 500;
const TIMEOUT_MS = 10_000;

const views = { services: new ServicesView(draw), caches: new CachesView(draw), network: new NetworkView(draw) };
let snapshot: Snapshot = {
  cluster: '',
  isConnected: false,
  members: [],
  services: [],
  flows: [],
  deliveries: [],
  caches: [],
  internalPatterns: 0,
};

let wasConnected = false;

const internalBox = byId<HTMLInputElement>('internal');
const showsInternal = new Selection<boolean>('internal');
internalBox.checked = showsInternal.value ?? false;
internalBox.addEventListener('change', () => {
  showsInternal.value = internalBox.checked;
});

/** Opens on the view with the application's buttons, if it has any and the address names no view. */
function chooseFirstView(): void {
  if (wasConnected || !snapshot.isConnected) return;
  wasConnected = true;
  if (location.hash === '' && snapshot.members.some(({ actions }) => actions.length > 0)) location.replace('#network');
}

function draw(): void {
  const view = (['caches', 'network'] as const).find(name => location.hash === `#${name}`) ?? 'services';
  for (const element of document.querySelectorAll<HTMLElement>('[data-view]'))
    element.hidden = element.dataset.view !== view;
  for (const name of Object.keys(views)) byId(`to-${name}`).ariaCurrent = name === view ? 'page' : null;
  setText(byId('cluster'), snapshot.cluster);
  drawTotals(snapshot, view);
  setText(byId('partition'), describePartition(snapshot));
  setText(byId('missed-events'), describeAllMissed(snapshot.members));
  keepingFocus(() => views[view].draw(snapshot));
}

/** If the change removes or disables the focused element, its panel takes the focus. */
function keepingFocus(change: () => void): void {
  const focused = document.activeElement;
  const panel = focused?.closest('section');
  change();
  if (!focused?.isConnected || focused.matches(':disabled')) panel?.focus({ preventScroll: true });
}

async function refresh(): Promise<void> {
  const internal = internalBox.checked ? 'shown' : 'hidden';
  try {
    const response = await fetch(`snapshot?internal=${internal}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    // Another dashboard has been started on this port.
    if (response.status === 403) return setText(byId('alert'), await response.text());
    snapshot = (await response.json()) as Snapshot;
  } catch {
    return setText(byId('alert'), 'The dashboard process does not answer. Showing the last known state.');
  }
  setText(byId('alert'), snapshot.isConnected ? '' : 'Not connected to any other member. Run "nestjs-gwyh doctor".');
  chooseFirstView();
  draw();
}

addEventListener('hashchange', draw);
addEventListener('resize', draw);
draw();

for (;;) {
  if (!document.hidden) await refresh().catch(reportError);
  await new Promise(resolve => setTimeout(resolve, REFRESH_MS));
}
