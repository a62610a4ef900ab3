import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { compile } from './application.mjs';
import { run } from '../../support/package-commands.mjs';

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

/** Compiles and runs events, requests, metrics, tracing and the adapters. The optional peers must be installed. */
export async function checkPeers(directory) {
  cpSync(join(import.meta.dirname, 'checks/peers.ts'), join(directory, 'src/peers.ts'));
  await compile(directory);
  await run(process.execPath, ['dist/peers.js'], { cwd: directory });
  console.log('  requests, metrics, tracing and the adapters work');
}

/** Runs gateways and Apollo subscriptions in two processes. Installs what they need for this major version of Nest. */
export async function checkAdapters(directory, install, major, own) {
  const nest = ['platform-express', 'platform-socket.io', 'websockets'].map(name => `@nestjs/${name}@${major}`);
  const graphql = ['graphql', 'apollo'].map(name => `@nestjs/${name}@${major + 2}`);
  const others = ['@apollo/server', '@as-integrations/express5', 'graphql', 'graphql-subscriptions', 'graphql-ws'];
  const pinned = [...others, 'reflect-metadata', 'socket.io-client'].map(name => `${name}@${own[name]}`);
  await install(directory, [...nest, ...graphql, ...pinned, 'socket.io@4', 'ws@8', '@types/ws@8']);
  cpSync(join(import.meta.dirname, 'checks/adapters.ts'), join(directory, 'src/adapters.ts'));
  // The types of Apollo's dependencies are not ours to check.
  await compile(directory, '--skipLibCheck');
  rmSync(join(directory, 'src/adapters.ts'));
  await run(process.execPath, ['dist/adapters.js'], { cwd: directory });
  console.log('  gateways and GraphQL subscriptions span two processes');
}

export async function checkKeyv6(directory) {
  cpSync(join(import.meta.dirname, 'checks/keyv-6.mjs'), join(directory, 'keyv-6.mjs'));
  await run(process.execPath, ['keyv-6.mjs'], { cwd: directory });
  console.log('  the cache works beside Keyv 6');
}
