import type { MarkdownRenderer } from 'vitepress';

/** The anchor that GitHub gives a heading. The pages' links are written for those. */
export function githubSlug(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}_ -]/gu, '')
    .replaceAll(' ', '-');
}

/** Keeps Vue from evaluating `{{ }}` in inline code. */
export function literalCode(md: MarkdownRenderer): void {
  md.renderer.rules.code_inline = (tokens, index) => `<code v-pre>${md.utils.escapeHtml(tokens[index].content)}</code>`;
}

/** Draws `mermaid` code blocks, as GitHub does. */
export function mermaidBlocks(md: MarkdownRenderer): void {
  const renderCode = md.renderer.rules.fence!;
  md.renderer.rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index];
    if (info.trim() !== 'mermaid') return renderCode(tokens, index, ...rest);
    return `<MermaidDiagram source="${md.utils.escapeHtml(content)}" />`;
  };
}
