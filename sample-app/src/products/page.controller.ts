import { Controller, Get } from '@nestjs/common';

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
  th, button { white-space: nowrap; }
  button { font: inherit; }
</style>
<h1>Products</h1>
<p id="status" role="status">Connecting ...</p>
<table>
  <thead><tr><th>Product</th><th>Price</th><th>Changed on</th><td></td></tr></thead>
  <tbody></tbody>
</table>
<script src="/socket.io/socket.io.min.js"></script>
<script type="module">
  const list = document.querySelector('tbody');
  const say = text => (document.getElementById('status').textContent = text);

  async function raise({ id, name, priceCents }) {
    const body = JSON.stringify({ name, priceCents: priceCents + 100 });
    const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body };
    const response = await fetch('/products/' + id, request).catch(() => undefined);
    if (!response?.ok) say('The price was not changed.');
  }

  function show(product, changedOn = '') {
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

  io({ transports: ['websocket'] })
    .on('instance', name => say('Connected to ' + name + '. Open another instance beside it: changes appear on both.'))
    .on('disconnect', () => say('Disconnected. Reconnecting ...'))
    .on('products', products => products.forEach(product => show(product)))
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
