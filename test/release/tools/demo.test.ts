import { setTimeout as delay } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { errors, page, text } from '../../system/tools/browser.js';
import { act, openMap, openProducts, priceOn, problems, put } from '../../system/tools/demo.js';
import { column, press } from '../../system/tools/network-page.js';

it.each([3, 20, 70])('shows the current price within a second after a pause of %i s', async seconds => {
  await put('ash', 'sofa', { priceCents: 0 });
  await openMap();
  const ash = await openProducts('ash');
  await act('ash', 'Pause');
  const senders = ['oak', 'birch', 'fir', 'cedar', 'elm'];
  for (const [i, name] of senders.entries()) {
    await put(name, 'sofa', { priceCents: 100 * (i + 1) });
    await delay((1_000 * seconds) / senders.length);
  }
  await act('ash', 'Resume');
  await expect.poll(priceOn(ash, 'sofa'), { timeout: 1_000 }).toBe('5.00');
  await delay(3_000);
  expect(await priceOn(ash, 'sofa')()).toBe('5.00');
  expect([problems(), errors]).toEqual([[], []]);
});

it('loses no event in 18 restarts, and keeps the result of a probe', { timeout: 300_000 }, async () => {
  await openMap();
  await press('Send probe');
  await expect.poll(text('#probe')).toContain('reached 5 of 5');
  const probe = await page.textContent('#probe');
  const names = await column(1);
  for (const name of [...names, ...names, ...names]) {
    await act(name, 'Restart');
    await expect.poll(() => column(3)).toEqual(Array(6).fill('up'));
  }
  expect(await page.textContent('#probe')).toBe(probe);
  expect([problems(), errors]).toEqual([[], []]);
});

it('counts none as up 10 s after all were killed, 1.5 s apart', async () => {
  await openMap();
  for (const name of await column(1)) {
    await delay(1_500);
    await act(name, 'Kill');
  }
  await expect.poll(text('#up'), { timeout: 10_000 }).toBe('0');
});
