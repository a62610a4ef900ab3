import { expect, it, onTestFinished } from 'vitest';
import { Site } from './site.js';

it.each([
  { mtu: 1_000, datagramBytes: 1_200, hasFragments: true },
  { mtu: 1_280, datagramBytes: 1_200, hasFragments: false },
  { mtu: 1_500, datagramBytes: 1_452, hasFragments: false },
  { mtu: 9_000, datagramBytes: 8_952, hasFragments: false },
])('an offloaded socket uses $datagramBytes bytes on an MTU of $mtu', async ({ mtu, ...expected }) => {
  const site = new Site();
  onTestFinished(() => site.close());
  await site.isolate();
  await site.run(['ip', 'link', 'set', 'lo', 'mtu', String(mtu)]).ended;
  const { code, values, stderr } = await site.run([process.execPath, 'burst.mjs']).ended;
  // Whether the burst waits long enough for a warning depends on the machine.
  expect({ code, values, stderr: stderr.replace(/^Backpressure delays .*\n/, '') }).toEqual({
    code: 0,
    values: [{ socketOffload: 1, sendErrors: 0, ...expected }],
    stderr: '',
  });
});
