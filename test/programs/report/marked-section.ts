/** Replaces what is between the lines `<!-- name:start -->` and `<!-- name:end -->`. Throws if one is missing. */
export function withMarkedSection(document: string, name: string, text: string): string {
  const [from, to] = placeOf(document, name);
  return document.slice(0, from) + text + document.slice(to);
}

function placeOf(document: string, name: string): [from: number, to: number] {
  const start = `<!-- ${name}:start -->\n`;
  const end = `<!-- ${name}:end -->`;
  const at = document.indexOf(start);
  const to = document.indexOf(end);
  if (at < 0 || to < at) throw new Error(`the document needs the lines ${start.trim()} and ${end}, in this order`);
  return [at + start.length, to];
}
