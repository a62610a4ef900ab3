import { Controller, Get } from '@nestjs/common';
import { MAX_PRICE_CENTS } from './product.js';

/** The client library is served by socket.io. Product names come from users, so the script sets them as text. */
const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>Products</title>
<style>
  :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
  body { max-width: 36rem; margin: 2rem auto; padding: 0 1rem; }
  table { width: 100%; border-collapse: collapse; }
  th, td { padding: 0.5rem; border-bottom: 1px solid #8884; text-align: left; overflow-wrap: anywhere; }
  :is(th, td):nth-child(2) { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap; }
  th { overflow-wrap: normal; }
  button { font: inherit; white-space: nowrap; }
  #error { min-height: 1.5em; overflow-wrap: anywhere; color: light-dark(#b3261e, #ff8a80); }
  fieldset { min-width: 0; margin: 0; padding: 0; border: 0; }
  :disabled td { opacity: 0.4; }
  @media (max-width: 30rem) { :root { font-size: 14px; } th, td { padding-inline: 0.25rem; } }
</style>
<h1>Products</h1>
<p id="status" role="status">Connecting ...</p>
<fieldset>
<table>
  <thead><tr><th>Product</th><th>Price</th><th>Changed on</th><td></td></tr></thead>
  <tbody></tbody>
</table>
</fieldset>
<p id="error" role="alert"></p>
<script src="/socket.io/socket.io.min.js"></script>
<script type="module">
  const list = document.querySelector('tbody');
  const controls = document.querySelector('fieldset');
  const say = (id, text) => (document.getElementById(id).textContent = text);
  const revisions = new Map();
  // The ids of the products whose change has not been answered.
  const pending = new Set();
  let instance;

  // With the revision, the server refuses a price that was computed from an outdated one.
  async function raise({ id, name, priceCents, revision }) {
    if (pending.has(id)) return;
    const report = text => say('error', text && name + ': ' + text);
    if (priceCents >= ${MAX_PRICE_CENTS}) return report('this is the highest price.');
    report('');
    pending.add(id);
    // A request that has been sent cannot be taken back.
    const timer = setTimeout(report, 500, 'the instance has not answered yet. It may still raise the price.');
    const body = JSON.stringify({ name, priceCents: Math.min(priceCents + 100, ${MAX_PRICE_CENTS}), revision });
    const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body };
    const response = await fetch('/products/' + id, request).catch(() => undefined);
    const answer = await response?.json().catch(() => undefined);
    clearTimeout(timer);
    // A reconnect clears the message, so an answer that comes just before it waits.
    if (answer !== undefined && !socket.connected) await new Promise(resolve => socket.once('connect', resolve));
    pending.delete(id);
    if (answer === undefined || response.status >= 500) return report('the change was not confirmed. Check the price.');
    if (!response.ok) return report('the price was not changed. ' + answer.message + '.');
    report('');
    // The next click needs the new revision, and the socket may bring it later.
    show(answer, instance);
  }

  // The changes of different instances can arrive in any order, so the revision decides which one is shown.
  function show(product, changedOn = '') {
    if (product.revision <= revisions.get(product.id)) return;
    revisions.set(product.id, product.revision);
    let row = document.getElementById('product-' + product.id);
    if (row === null) {
      row = Object.assign(list.insertRow(), { id: 'product-' + product.id });
      row.innerHTML = '<td></td><td></td><td></td><td><button>Raise price</button></td>';
    }
    const texts = [product.name, (product.priceCents / 100).toFixed(2), changedOn];
    texts.forEach((text, i) => (row.cells[i].textContent = text));
    row.querySelector('button').onclick = () => raise(product);
    if (changedOn) row.animate({ background: ['#fc06', 'transparent'] }, 2000);
  }

  const socket = io({ transports: ['websocket'], reconnectionDelay: 250, reconnectionDelayMax: 500 })
    .on('connect', () => {
      // The database may be another one by now.
      revisions.clear();
      say('error', '');
    })
    .on('instance', name => {
      instance = name;
      say('status', 'Connected to ' + name + '. Open another instance beside it: changes appear on both.');
    })
    .on('disconnect', () => {
      say('status', 'Disconnected, so these prices may be outdated. Reconnecting ...');
      controls.disabled = true;
    })
    .on('products', products => {
      products.forEach(product => show(product));
      controls.disabled = false;
    })
    .on('product', show);
</script>
</html>`;

/** A product list that `ProductsGateway` keeps current. */
@Controller()
export class PageController {
  @Get()
  show(): string {
    return PAGE;
  }
}
