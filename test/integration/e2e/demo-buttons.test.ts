import { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HomieProcess } from '../../../dist/sample-app/demo/homie-process.js';

// The second case makes the standard input non-blocking.
it.each(['', '--import=data:text/javascript,process.stdin'])(
  'the demo pauses, resumes and stops an instance without signals, which Windows lacks (NODE_OPTIONS="%s")',
  async NODE_OPTIONS => {
    const GWYH_KEYS = `hex:${randomBytes(32).toString('hex')}`;
    const homie = new HomieProcess({ NODE_OPTIONS, PORT: '0', GWYH_BIND: '127.0.0.1:0', GWYH_PEERS: '[]', GWYH_KEYS });
    const kill = vi.spyOn(ChildProcess.prototype, 'kill');
    onTestFinished(() => {
      kill.mockRestore();
      homie.kill();
    });
    const url = await homie.listening();
    const ask = () => fetch(`${url}/cluster`).then(({ status }) => status);
    expect(await ask()).toBe(200);

    homie.pause();
    await delay(300);
    const answer = ask();
    expect(await Promise.race([answer, delay(700, 'no answer')])).toBe('no answer');
    homie.resume();
    expect(await answer).toBe(200);

    homie.pause();
    await homie.stop();
    expect(await homie.ended).toBe('exit code 0');
    expect(kill).not.toHaveBeenCalled();
  },
);
