import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { compile } from './application.mjs';
import { run } from './commands.mjs';

/** The versions to install for the manifest's peers, as `{ required, optional }`, at one end of their ranges. */
export function selectPeers({ peerDependencies, peerDependenciesMeta }, end) {
  const peers = { required: {}, optional: {} };
  for (const [name, range] of Object.entries(peerDependencies)) {
    // Each range starts with its lowest version. For a range, package managers install the newest.
    const version = end === 'oldest' ? /\d+\.\d+\.\d+/.exec(range)[0] : range;
    peers[peerDependenciesMeta[name]?.optional ? 'optional' : 'required'][name] = version;
  }
  return peers;
}

export const specifiers = versions => Object.entries(versions).map(([name, version]) => `${name}@${version}`);

/** Compiles and runs events, requests, metrics and tracing. The optional peers must be installed. */
export async function checkPeers(directory) {
  cpSync(join(import.meta.dirname, 'checks/peers.ts'), join(directory, 'src/peers.ts'));
  await compile(directory);
  await run(process.execPath, ['dist/peers.js'], { cwd: directory });
  console.log('  requests, metrics and tracing work');
}

export async function checkKeyv6(directory, node) {
  cpSync(join(import.meta.dirname, 'checks/keyv-6.mjs'), join(directory, 'keyv-6.mjs'));
  await run(node, ['keyv-6.mjs'], { cwd: directory });
  console.log('  the cache works beside Keyv 6');
}
