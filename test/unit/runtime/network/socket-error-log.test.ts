import { expect, it, onTestFinished, vi } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { bindSocket } from '../../../../lib/runtime/network/bind-socket.js';
import { resolveSettings } from '../../../../lib/runtime/config/node-settings.js';
import { logSocketErrors } from '../../../../lib/runtime/network/socket-error-log.js';

const loggerInto = warnings => ({ log() {}, error() {}, warn: line => warnings.push(line) });

it('logs the code and destination of a send that the system refuses', async () => {
  const warnings = [];
  const settings = resolveSettings({ bind: '127.0.0.1:0', logger: loggerInto(warnings) }, {});
  const socket = await bindSocket(
    settings,
    () => {},
    () => Infinity,
  );
  onTestFinished(() => socket.close());
  for (let i = 0; i < 3; i++) socket.send(socket.address, new Uint8Array(70_000));
  await vi.waitUntil(() => socket.sendErrors === 3 && warnings.length > 0);
  expect(warnings).toEqual([expect.stringContaining(`Cannot send to 127.0.0.1:${socket.address.port} (EMSGSIZE)`)]);
});

it('logs each code once a minute', () => {
  const warnings = [];
  let now = 0;
  const log = logSocketErrors(new Log(loggerInto(warnings), []), { now: () => now });
  for (now of [0, 59_999, 60_000]) for (const code of ['EPERM', 'EODD']) log(code);
  expect(warnings.map(line => /\((\w+)\)/.exec(line)[1])).toEqual(['EPERM', 'EODD', 'EPERM', 'EODD']);
});
