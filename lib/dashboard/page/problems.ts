import type { Problem } from '../snapshot.js';
import { setChildren } from './elements.js';

export function drawProblems(parent: Element, tag: string, problems: readonly Problem[]): void {
  const texts = problems.map(({ text }) => text);
  setChildren(parent, tag, texts).forEach((item, i) => {
    item.dataset.level = problems[i].level;
  });
}
