import { afterEach, expect, it, vi } from 'vitest';
import { OffloadSocket } from '../../../../lib/runtime/network/offload-socket.js';
import { HAS_OFFLOAD } from '../../../support/nodes/offload.js';

afterEach(() => void vi.restoreAllMocks());

// Each test loads its own copy of the module, because the module keeps its verdict.

it.each([
  ['platform', 'darwin', () => import('../../../../lib/runtime/network/offload-support.js?platform')],
  ['arch', 's390x', () => import('../../../../lib/runtime/network/offload-support.js?arch')],
])('offload stays off where process.%s is %j', async (name, value, load) => {
  const { offloadSupport } = await load();
  vi.spyOn(process, name, 'get').mockReturnValue(value);
  expect(await offloadSupport()).toBe('it needs Linux on x64 or arm64');
});

it.runIf(HAS_OFFLOAD)('offload stays off if the kernel does not split a run into its datagrams', async () => {
  const { offloadSupport } = await import('../../../../lib/runtime/network/offload-support.js?kernel');
  const { send } = OffloadSocket.prototype;
  vi.spyOn(OffloadSocket.prototype, 'send').mockImplementation(function (to, bytes) {
    for (let i = 0; i < 3; i++) send.call(this, to, bytes);
  });
  expect(await offloadSupport()).toBe('the kernel did not pass a test');
});

it.runIf(HAS_OFFLOAD).each([
  ['bun', () => import('../../../../lib/runtime/network/offload-support.js?bun')],
  ['deno', () => import('../../../../lib/runtime/network/offload-support.js?deno')],
])('offload stays off on %s', async (runtime, load) => {
  const { offloadSupport } = await load();
  vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, [runtime]: '1' });
  expect(await offloadSupport()).toBe('it needs Node.js');
});
