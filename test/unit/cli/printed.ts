import { onTestFinished, vi } from 'vitest';
import { stderr, stdout } from '../../../lib/cli/output.js';

/** Collects the lines that the command line prints until the test ends. */
export function capturePrinted() {
  const [out, errors] = [stdout, stderr].map(stream => {
    const lines: string[] = [];
    const write = vi.spyOn(stream, 'write').mockImplementation(text => lines.push(text.slice(0, -1)) > 0);
    onTestFinished(() => write.mockRestore());
    return lines;
  });
  return { out, errors };
}
