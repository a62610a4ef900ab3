import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';
import util from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Diagnostics } from '../../../../lib/runtime/base/diagnostics.js';

const [NODE, MEMBER] = [...'ab'].map(digit => digit.repeat(32));
const CLOCK = { wallClock: () => 1_000 };
const SHED = { subject: 'shed', member: MEMBER, pattern: 'user/0a1b2c3d4e5f', waitedMs: 7.6 };

it('a subscriber hears of a transition after the change, with the address and without tokens', async () => {
  const heard = [];
  const listener = message => heard.push(message);
  subscribe('gwyh:shed', listener);
  onTestFinished(() => unsubscribe('gwyh:shed', listener));
  const diagnostics = new Diagnostics(NODE, CLOCK, () => 'ip:1');
  diagnostics.publish(SHED);
  diagnostics.publish({ subject: 'shed', pattern: undefined });
  expect(heard).toEqual([]);
  await Promise.resolve();
  const own = { time: 1_000, node: NODE };
  const pattern = expect.stringMatching(/^user\/0a1b…/);
  expect(heard).toStrictEqual([{ ...own, member: MEMBER, pattern, waitedMs: 7.6, address: 'ip:1' }, own]);
});

it('NODE_DEBUG prints a transition on one line, with short ids and round numbers', async () => {
  const debug = Object.assign(vi.fn<() => void>(), { enabled: true });
  const spy = vi.spyOn(util, 'debuglog').mockReturnValue(debug);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  // A copy of the module, which reads the setting when it is loaded.
  const printing = await import('../../../../lib/runtime/base/diagnostics.js?printing');
  await new printing.Diagnostics(NODE, CLOCK).publish({ ...SHED, pattern: 'a\nb' });
  const line = '1970-01-01T00:00:01.000Z shed node=aaaaaaaa member=bbbbbbbb pattern="a\\nb" waitedMs=8';
  expect(debug.mock.calls).toEqual([['%s', line]]);
});
