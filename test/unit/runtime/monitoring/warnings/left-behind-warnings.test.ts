import { expect, it } from 'vitest';
import { LeftBehindWarnings } from '../../../../../lib/runtime/monitoring/warnings/left-behind-warnings.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

it('logs one summary per interval, which leads with a name', () => {
  const clock = new VirtualNetwork();
  const lines = [];
  const warnings = new LeftBehindWarnings(clock, {
    nameOf: id => `"service-${id}"`,
    fetchName() {},
    warn: (_code, line) => void lines.push(line),
  });
  for (const id of 'abcdea') warnings.listenerLeftBehind(id, 'slow');
  clock.advance(1_000);
  warnings.listenerLeftBehind('f', 'silent');
  clock.advance(20_000);
  expect(lines).toEqual([expect.stringMatching(/^"service-a" is too slow.*"service-c".*and 2 more/)]);
  warnings.reportPending();
  expect(lines[1]).toMatch(/^"service-f" has stopped answering/);
});
