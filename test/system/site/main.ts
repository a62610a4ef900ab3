// Checks the documentation site in dist/site, as a reader's browser sees it.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { launchChromium } from '../tools/chromium.ts';

const SITE = join(import.meta.dirname, '../../../dist/site');
/** Nothing listens here. The browser's requests are answered from the folder. */
const ORIGIN = 'http://localhost';

const SEARCHES = {
  stampede: '/guides/cache.html',
  'stale-while-revalidate': '/guides/cache.html',
  'eventual consistency': '/how-it-works.html',
  'read your writes': '/guides/cache.html',
  'split brain': '/how-it-works.html',
  'graceful shutdown': '/how-it-works.html',
  'load shedding': '/guides/requests.html',
  Kubernetes: '/operations/deployment.html',
  TypeORM: '/guides/orms.html',
  'thundering herd': '/guides/cache.html',
  'negative caching': '/guides/cache.html',
  'multi-tenant': '/guides/cache.html',
  Sequelize: '/guides/orms.html',
  Fastify: '/guides/installation.html',
  yarn: '/guides/installation.html',
  swc: '/guides/installation.html',
  'image size': '/guides/installation.html',
  'memory usage': '/operations/production.html',
  Fargate: '/operations/deployment.html',
  Heroku: '/operations/deployment.html',
  'rate limits': '/guides/rate-limits.html',
  crash: '/guarantees.html',
  GWYH_REQUEST_OVERLOADED: '/reference/warnings.html',
};

const fileOf = ({ pathname }) => join(SITE, pathname.replace(/\/$/, '/index.html'));

/** VitePress checks neither anchors nor the sidebar. */
function checkLinks() {
  const pages = readdirSync(SITE, { recursive: true }).filter(file => file.endsWith('.html'));
  const html = new Map(pages.map(page => [join(SITE, page), readFileSync(join(SITE, page), 'utf8')]));
  const links = pages.flatMap(page =>
    [...html.get(join(SITE, page)).matchAll(/<a [^>]*?href="([^"]+)"/g)]
      .map(([, href]) => ({ page, url: new URL(href, `${ORIGIN}/${page}`) }))
      .filter(({ url }) => url.origin === ORIGIN),
  );
  const isAlive = url =>
    url.hash === '' ? existsSync(fileOf(url)) : html.get(fileOf(url))?.includes(` id="${url.hash.slice(1)}"`);
  const dead = links.filter(({ url }) => !isAlive(url)).map(({ page, url }) => `${page}: ${url.pathname}${url.hash}`);
  assert.ok(links.length > pages.length, 'The pages have hardly any links.');
  assert.deepEqual(dead, []);
  console.log(`  ${links.length} links on ${pages.length} pages lead to files and headings`);
}

async function checkSearch(page) {
  await page.goto(ORIGIN);
  await page.getByRole('button', { name: 'Search' }).click();
  const results = page.locator('.VPLocalSearchBox a.result');
  for (const [term, expected] of Object.entries(SEARCHES)) {
    await page.locator('#localsearch-input').fill('');
    await results.first().waitFor({ state: 'detached' });
    await page.locator('#localsearch-input').fill(term);
    await results.first().waitFor();
    const found = await results.evaluateAll(links => links.slice(0, 2).map(link => link.pathname));
    assert.ok(found.includes(expected), `"${term}" finds ${found.join(' and ')} instead of ${expected}.`);
    console.log(`  "${term}" finds ${expected} as result ${found.indexOf(expected) + 1}`);
  }
}

async function checkDiagrams(page) {
  for (const path of ['/', '/how-it-works.html']) {
    await page.goto(ORIGIN + path);
    const widths = await page.locator('main img').evaluateAll(images => images.map(image => image.naturalWidth));
    assert.ok(widths.length > 0 && !widths.includes(0), `A diagram of ${path} does not load.`);
  }
  await page.goto(`${ORIGIN}/internals/architecture.html`);
  const diagrams = await page.locator('.diagram').all();
  assert.ok(diagrams.length > 0, 'The architecture page has no Mermaid diagram.');
  for (const diagram of diagrams) await diagram.locator('> svg').waitFor();
  console.log('  The SVG and Mermaid diagrams are shown');
}

async function checkWidths(page) {
  await page.setViewportSize({ width: 1280, height: 800 });
  for (const [path, selector] of [
    ['/reference/options.html', 'main table'],
    ['/', 'main .language-sh pre'],
  ]) {
    await page.goto(ORIGIN + path);
    const hidden = await page
      .locator(selector)
      .evaluateAll(all => all.map(each => each.scrollWidth - each.clientWidth));
    assert.equal(Math.max(...hidden), 0, `"${selector}" of ${path} scrolls sideways at 1280 px.`);
  }
  console.log('  The tables of options and the install command fit into 1280 px');
}

checkLinks();
const browser = await launchChromium();
try {
  const page = await browser.newPage();
  // CI runs this only on idle cores.
  page.setDefaultTimeout(180_000);
  const errors = [];
  page.on('pageerror', error => errors.push(error.message));
  await page.route('**', route => {
    const url = new URL(route.request().url());
    if (url.origin !== ORIGIN) errors.push(`The site depends on ${url}.`);
    return url.origin === ORIGIN && existsSync(fileOf(url)) ? route.fulfill({ path: fileOf(url) }) : route.abort();
  });
  await checkSearch(page);
  await checkDiagrams(page);
  await checkWidths(page);
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
}
