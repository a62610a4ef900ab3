export function byId<Type extends HTMLElement>(id: string): Type {
  return document.getElementById(id) as Type;
}

/** Control characters other than white space, and the characters that reorder text. */
const UNSAFE = /(?!\s)\p{Cc}|\p{Bidi_Control}/gu;

/** Remote text enters the document only through `setText()` and `setTitle()`. */
function escapeControls(text: string): string {
  return text.replace(UNSAFE, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Unchanged text keeps its selection and is not announced again. */
export function setText(element: Element, raw: string): void {
  const text = escapeControls(raw);
  if (element.textContent !== text) element.textContent = text;
}

export function setTitle(element: HTMLElement, raw: string): void {
  element.title = escapeControls(raw);
}

/** Gives the parent one child per key. Existing children are reused, so that they keep the focus. */
export function syncChildren(parent: Element, tag: string, keys: readonly string[]): HTMLElement[] {
  const existing = new Map(([...parent.children] as HTMLElement[]).map(child => [child.dataset.key!, child]));
  const wanted = new Set(keys);
  for (const [key, child] of existing) if (!wanted.has(key)) child.remove();
  const focused = document.activeElement;
  const children = keys.map((key, i) => {
    const child = existing.get(key) ?? (document.createElementNS(parent.namespaceURI, tag) as HTMLElement);
    child.dataset.key = key;
    if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] ?? null);
    return child;
  });
  // Moving an element takes the focus from it.
  if (focused !== document.activeElement && parent.contains(focused)) (focused as HTMLElement).focus();
  return children;
}

export function setChildren(parent: Element, tag: string, texts: readonly string[]): HTMLElement[] {
  const children = syncChildren(parent, tag, Object.keys(texts));
  children.forEach((child, i) => setText(child, texts[i]));
  return children;
}

export function fillFrom(templateId: string, element: Element): void {
  if (element.childElementCount === 0) element.append(byId<HTMLTemplateElement>(templateId).content.cloneNode(true));
}

/** Makes a table's rows selectable with the mouse, the arrow keys, Home and End. */
export function onRowSelected(body: HTMLElement, select: (key: string) => void): void {
  body.addEventListener('focusin', ({ target }) => select((target as HTMLElement).dataset.key!));
  body.addEventListener('keydown', event => {
    const row = event.target as HTMLElement;
    const next = {
      ArrowDown: row.nextElementSibling,
      ArrowUp: row.previousElementSibling,
      Home: body.firstElementChild,
      End: body.lastElementChild,
    }[event.key];
    if (next !== undefined) event.preventDefault();
    if (next instanceof HTMLElement) next.focus();
  });
}
