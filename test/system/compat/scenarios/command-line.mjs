import assert from 'node:assert/strict';
import { CURRENT, RELEASE, runCommand } from '../installations.mjs';

/** The released commands and flags still exist, and the command of each version works with nodes of both. */
export async function commandLine(cluster) {
  const versions = [CURRENT, RELEASE];
  const [current, released] = await Promise.all(versions.map(readHelp));
  assert.ok(released.includes('send --all'), 'the released help was not read');
  const missing = released.filter(name => !current.includes(name));
  assert.ok(missing.length === 0, `Released commands or flags are missing:\n${missing.join('\n')}`);

  const nodes = await cluster.add(...versions.map(version => ({ version })));
  const ids = new Set(nodes.map(({ id }) => id));
  const variables = { GWYH_KEYS: cluster.options.keys.join(), GWYH_PEERS: nodes[0].address, GWYH_BIND: '127.0.0.1:0' };
  const fields = [];
  for (const version of versions) {
    const runJson = async (...parameters) =>
      (await runCommand(version, [...parameters, '--json'], variables))
        .trim()
        .split('\n')
        .map(line => JSON.parse(line));

    const [members] = await runJson('members');
    assert.deepEqual(new Set(members.filter(({ status }) => status?.isReady).map(({ id }) => id)), ids);

    const request = ['{"cmd":"ask","revision":1}', '{"kind":"echo"}', '--header', `id=${version}/request`];
    const replies = await runJson('send', '--all', ...request);
    assert.deepEqual(new Set(replies.map(({ value }) => value.server)), ids);

    const [emitted] = await runJson('emit', 'traffic', JSON.stringify({ id: `${version}/event` }));
    for (const node of nodes) await node.receives([`${version}/event`]);

    // What scripts read: each version's output about its own node.
    const { id } = nodes.find(node => node.version === version);
    const reply = replies.find(({ member }) => member.id === id);
    fields.push(pathsOf({ members: members.find(member => member.id === id), send: reply, emit: emitted }));
  }
  const releasedFields = fields[1];
  const lost = releasedFields.filter(path => !fields[0].includes(path));
  assert.ok(lost.length === 0, `Released JSON fields are missing:\n${lost.join('\n')}`);
  return `${released.length} commands and flags, ${releasedFields.length} JSON fields`;
}

/** Lists each command, and each of its flags as `command --flag`. */
async function readHelp(version) {
  const overview = await runCommand(version, ['--help']);
  const commands = overview.split('Commands:')[1].match(/(?<=^ {2})[a-z-]+/gm);
  const names = [];
  for (const command of commands.filter(name => name !== 'help')) {
    const flags = (await runCommand(version, [command, '--help'])).match(/(?<=^ {2}(?:-\w, )?)--[\w-]+/gm);
    names.push(command, ...flags.map(flag => `${command} ${flag}`));
  }
  return names;
}

function pathsOf(value) {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [];
  return Object.entries(value).flatMap(([key, inner]) => [key, ...pathsOf(inner).map(path => `${key}.${path}`)]);
}
