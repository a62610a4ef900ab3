import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { bindSocket } from '../../../../lib/runtime/network/bind-socket.js';
import { GwyhBindError } from '../../../../lib/shared/errors.js';
import type { GwyhNodeOptions } from '../../../../lib/runtime/config/gwyh-node-options.js';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

let network: VirtualNetwork;

beforeEach(() => {
  network = new VirtualNetwork();
});

const bind = (options: GwyhNodeOptions) =>
  bindSocket(
    resolveSettings({ network, ...options }, {}),
    () => undefined,
    () => Infinity,
  );

const failure = (options: GwyhNodeOptions) => bind(options).catch((error: unknown) => error as GwyhBindError);

describe('binding', () => {
  it('takes the address that was asked for', async () => {
    expect((await bind({ bind: '127.0.0.1:77' })).address).toEqual({ address: '127.0.0.1', port: 77, family: 'IPv4' });
    expect((await bind({ bind: '[::1]:77' })).address).toEqual({ address: '::1', port: 77, family: 'IPv6' });
  });

  it.each([
    ['the IPv4 address of a name, for that is where others look', ['::1', '127.0.0.1'], '127.0.0.1'],
    ['the first address of a name that has no IPv4 address', ['::1', 'fd00::1'], '::1'],
  ])('takes %s', async (_, addresses, bound) => {
    network.names.set('localhost', addresses);
    expect((await bind({ bind: 'localhost:77' })).address.address).toBe(bound);
  });

  it('takes a free port when the default is in use and none is configured', async () => {
    expect((await bind({})).address.port).toBe(6969);
    expect((await bind({})).address.port).not.toBe(6969);
  });

  it('fails when the port that was asked for is taken, and says what to do', async () => {
    await bind({ bind: '127.0.0.1:77' });
    const error = await failure({ bind: '127.0.0.1:77' });
    expect(error).toBeInstanceOf(GwyhBindError);
    expect(error).toMatchObject({ code: 'EADDRINUSE', cause: expect.anything() });
    expect((error as Error).message).toContain('Cannot bind "127.0.0.1:77": another process has this port');
  });

  it('fails when the name is unknown, and says what to do', async () => {
    const error = await failure({ bind: 'nowhere.test:1', keys: [`hex:${'0f'.repeat(32)}`] });
    expect(error).toMatchObject({ code: 'ENOTFOUND' });
    expect((error as Error).message).toContain('Cannot bind "nowhere.test:1": the name is unknown');
  });

  it.each([
    ['linux', 'EACCES', /above 1023/],
    ['win32', 'EACCES', /Windows has reserved this port.*"peers"/],
    ['linux', 'ERR_ACCESS_DENIED', /--allow-net/],
  ])('on %s, names the cause of %s', async (value, code, remedy) => {
    const platform = Object.getOwnPropertyDescriptor(process, 'platform');
    Object.defineProperty(process, 'platform', { value });
    onTestFinished(() => void Object.defineProperty(process, 'platform', platform));
    network.bind = () => Promise.reject(Object.assign(new Error('denied'), { code }));
    expect(await failure({})).toMatchObject({ code, message: expect.stringMatching(remedy) });
  });

  it('passes on a code that it does not know', async () => {
    network.bind = () => Promise.reject(Object.assign(new Error('odd'), { code: 'EODD' }));
    expect(await failure({ bind: '127.0.0.1:1' })).toMatchObject({
      code: 'EODD',
      message: expect.stringContaining('EODD'),
    });
  });
});
