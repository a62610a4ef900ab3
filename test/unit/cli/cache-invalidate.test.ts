import { expect, it } from 'vitest';
import { invalidate } from '../../../lib/cli/cache/invalidate.js';
import { CommandError, Exit } from '../../../lib/cli/exit.js';

it.each([
  ['key', '', {}],
  ['tag', undefined, { tag: '' }],
])('cache invalidate refuses an empty %s as a usage error', async (kind, key, flags) => {
  const message = `The ${kind} is empty. If it comes from a shell variable, check that the variable is set.`;
  await expect(invalidate(key, flags)).rejects.toEqual(new CommandError(message, Exit.usage));
});
