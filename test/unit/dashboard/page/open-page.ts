import { readFileSync } from 'node:fs';
import cytoscape from 'cytoscape';
import { Window } from 'happy-dom';
import { expect, onTestFinished, vi } from 'vitest';

const HTML = readFileSync(new URL('../../../../lib/dashboard/page/index.html', import.meta.url), 'utf8');
const BODY = /<body>(.*)<\/body>/s.exec(HTML)[1].replace(/>\s+</g, '><');
const LISTS = { members: [], services: [], flows: [], deliveries: [], caches: [] };
const EMPTY = { cluster: 'shop', isConnected: true, internalPatterns: 0, ...LISTS };
let opened = 0;

export const find = selector => document.querySelector(selector);
export const findAll = selector => [...document.querySelectorAll(selector)];
export const text = selector => find(selector).textContent;
export const texts = selector => findAll(selector).map(element => element.textContent);
export const attributes = (selector, name) => findAll(selector).map(element => element.getAttribute(name));
/** The texts of the children of each element, such as the cells of rows. */
export const cells = selector => findAll(selector).map(row => [...row.children].map(cell => cell.textContent));

/** Nothing is rendered, so a test gives an element its size. */
export function setSize(element, sizes) {
  for (const [name, value] of Object.entries(sizes))
    Object.defineProperty(element, name, { value, configurable: true });
}

/** Cytoscape without a canvas. Like the real one, it measures its container only when it is told to. */
function createMap({ container, ...options }) {
  const map = cytoscape({ ...options, headless: true, styleEnabled: true });
  const measure = () => ({ width: container.clientWidth, height: container.clientHeight });
  let size = measure();
  map.stopAnimationLoop();
  map.on('resize', () => (size = measure()));
  return Object.assign(map, { container: () => container, size: () => size });
}

/** Runs the page's scripts on a new document until the test ends, with a server that answers with this snapshot. */
export async function openPage(hash, first = {}) {
  const window = new Window({ settings: { errorCapture: 'disabled' } });
  const { document, HTMLElement } = window;
  const location = { pathname: '/token/', hash, replace: next => (location.hash = next) };
  const errors = [];
  const theme = Object.assign(new EventTarget(), { name: 'light' });
  let snapshot = first;
  let onFetch;
  const page = {
    map: undefined,
    errors,
    fetch: vi.fn<(url: string) => Promise<object>>(async () => {
      onFetch();
      return { json: async () => structuredClone({ ...EMPTY, ...snapshot }) };
    }),
    /** Changes the server's answer, and waits until the page has asked again. */
    async show(next) {
      snapshot = next;
      await vi.advanceTimersByTimeAsync(500);
    },
    fire: type => window.dispatchEvent(new window.Event(type)),
    go(next) {
      location.hash = next;
      page.fire('hashchange');
    },
    type(selector, value) {
      Object.assign(find(selector), { value }).dispatchEvent(new window.Event('input'));
    },
    /** Returns whether the browser would act on the key too. */
    press: key =>
      document.activeElement.dispatchEvent(
        new window.KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }),
      ),
    setTheme: name => Object.assign(theme, { name }).dispatchEvent(new Event('change')),
  };
  const globals = {
    document,
    location,
    sessionStorage: window.sessionStorage,
    HTMLElement,
    fetch: page.fetch,
    addEventListener: window.addEventListener.bind(window),
    reportError: error => errors.push(error),
    matchMedia: () => theme,
    getComputedStyle: () => ({
      fontFamily: 'serif',
      getPropertyValue: () => (theme.name === 'dark' ? '#fff' : '#000'),
    }),
    cytoscape: options => (page.map = createMap(options)),
  };
  for (const [name, value] of Object.entries(globals)) vi.stubGlobal(name, value);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    page.map?.destroy();
    vi.useRealTimers();
    vi.unstubAllGlobals();
    expect(errors).toEqual([]);
  });
  document.body.innerHTML = BODY;
  setSize(find('#graph'), { offsetWidth: 612, offsetHeight: 400 });
  setSize(find('#map'), { clientWidth: 800, clientHeight: 600 });
  // The script polls for ever, so its import never resolves.
  await new Promise((resolve, reject) => {
    onFetch = resolve;
    runScript('main').catch(reject);
  });
  await vi.advanceTimersByTimeAsync(0);
  return page;
}

/** Runs a module of the page again, although it has been imported before. */
export function runScript(name) {
  // Unlike an import() of a computed path, this follows the alias to the compiled library.
  return vi.importActual(`../../../../lib/dashboard/page/${name}.js?page=${++opened}`);
}
