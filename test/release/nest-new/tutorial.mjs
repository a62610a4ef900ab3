import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { checkTutorialRequests } from '../../support/tutorial.mjs';
import { gwyh, startShop } from './shop.mjs';

const { instances } = await startShop();

test('the tutorial gives the output that it shows', () => checkTutorialRequests());

test('an instance leaves the list of members after Ctrl-C', { timeout: 30_000 }, async () => {
  instances[1].child.kill('SIGINT');
  await once(instances[1].child, 'close');
  assert.equal((await gwyh('members')).length, 1);
  for (const { log } of instances) assert.doesNotMatch(log, /WARN|ERROR/);
});
