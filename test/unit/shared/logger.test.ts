import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { afterEach, expect, it, vi } from 'vitest';
import { consoleLogger } from '../../../lib/shared/logger.js';

afterEach(() => void vi.unstubAllGlobals());

it.each(['log', 'warn', 'error'])('the default logger writes %s() to stderr only', level => {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  vi.stubGlobal('console', new Console(stdout, stderr));
  consoleLogger[level]('Listening');
  expect(stdout.read()).toBeNull();
  expect(String(stderr.read())).toBe('[gwyh] Listening\n');
});
