// Follows the steps of docs/getting-started.md.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

/** A reader needs longer than this to enter the next command. The recheck comes a second after a write. */
const TYPING_MS = 1_200;

export const TUTORIAL = readFileSync(join(import.meta.dirname, '../../docs/getting-started.md'), 'utf8');

/** Creates and edits the files in a project's source directory. */
export function writeTutorialFiles(directory) {
  for (const [, language, name, text] of TUTORIAL.matchAll(/^```(ts|diff) title="src\/(\S+)"\n(.*?)\n```$/gms)) {
    const file = join(directory, name);
    if (language === 'ts') writeFileSync(file, text);
    else for (const hunk of text.split('\n\n')) replaceInFile(file, sideOf(hunk, '-'), sideOf(hunk, '+'));
  }
}

function sideOf(hunk, sign) {
  const lines = hunk.split('\n').filter(line => line[0] === ' ' || line[0] === sign);
  return lines.map(line => line.slice(1)).join('\n');
}

export function replaceInFile(file, before, after) {
  const parts = readFileSync(file, 'utf8').split(before);
  assert.equal(parts.length, 2, `${file} must contain this once:\n${before}`);
  writeFileSync(file, parts.join(after));
}

/** Does what the `curl` commands do, and compares their output. `ports` replaces the ports that they name. */
export async function checkTutorialRequests(ports = {}) {
  const commands = [...TUTORIAL.matchAll(/^\$ (.+)\n(.+)$/gm)];
  assert.ok(commands.length > 0);
  for (const [, command, output] of commands) {
    await delay(TYPING_MS);
    const [, method, port, path, form] = /^curl (?:-X (\w+) )?localhost:(\d+)(\S+)(?: -d (\S+))?$/.exec(command);
    const body = form && new URLSearchParams(form);
    const response = await fetch(`http://127.0.0.1:${ports[port] ?? port}${path}`, { method, body });
    assert.deepEqual({ command, output: await response.text() }, { command, output });
  }
}
