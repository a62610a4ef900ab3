import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const PROGRAM = fileURLToPath(new URL('./fault.mjs', import.meta.url));
const LINE = /^GWYH \d+: \d{4}-\S+Z [a-z]+ node=[\da-f]{8}( \w+=\S+)+$/;

async function run(fault, NODE_DEBUG = 'gwyh') {
  const env = { ...process.env, NODE_DEBUG, NO_COLOR: '1', FORCE_COLOR: undefined };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [PROGRAM, fault], { env });
  return { ...JSON.parse(stdout), lines: stderr.split('\n').filter(line => line !== '') };
}

/** The rules of docs/operations/troubleshooting.md. */
const SIGNS = {
  cut: [/ path .* state=cut/],
  loss: [/ loss /],
  freeze: [/ path .* state=silent/, / pressure .* lagMs=\d{4}/],
};

it.each(Object.keys(SIGNS))('the output alone tells the fault "%s" from the others', async fault => {
  const { lines, received, listener } = await run(fault);
  const isPrinted = sign => lines.some(line => sign.test(line) && line.includes(listener.slice(0, 8)));
  expect(Object.keys(SIGNS).filter(name => SIGNS[name].some(isPrinted))).toEqual([fault]);
  expect(SIGNS[fault].filter(sign => !isPrinted(sign))).toEqual([]);
  expect(lines.filter(line => !LINE.test(line))).toEqual([]);
  // The streams have repaired everything by themselves.
  expect([received, lines.filter(line => line.includes(' gap '))]).toEqual([150, []]);
});

it('a healthy cluster prints only its joins', async () => {
  const { lines } = await run('none');
  expect(lines).toEqual(Array(4 * 3).fill(expect.stringMatching(/ member .* state=up /)));
});

it('nothing is printed without NODE_DEBUG', async () => {
  expect((await run('loss', '')).lines).toEqual([]);
});

it("a line shows the application's text without secrets or control characters", async () => {
  const { lines } = await run('overload');
  const shed = lines.filter(line => line.includes(' shed '));
  expect(shed).toHaveLength(1);
  expect(shed[0]).toMatch(/ pattern="%s\\n\\u001b\[2J\\u\{2028\}\\u\{202e\}:5f0c…[\da-f]{6}" waitedMs=\d+ /);
  expect(lines.filter(line => !LINE.test(line))).toEqual([]);
});
