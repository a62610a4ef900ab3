// Checks the working tree against the releases: npm run test:system -- compat [<part of a scenario's name>]
// To add a scenario, write a function that takes a Cluster and a list of releases and throws on failure, and list it here.
import { randomBytes } from 'node:crypto';
import { Cluster } from './cluster.mjs';
import { CURRENT, installVersions, RELEASES } from './installations.mjs';
import { cache } from './scenarios/cache.mjs';
import { commandLine } from './scenarios/command-line.mjs';
import { mixedCluster } from './scenarios/mixed-cluster.mjs';
import { publicNames } from './scenarios/public-names.mjs';
import { knownChanges, publishedTypes } from './scenarios/published-types.mjs';
import { queueGroups } from './scenarios/queue-groups.mjs';
import { requestsAcrossOldNodes } from './scenarios/requests-across-old-nodes.mjs';
import { requests } from './scenarios/requests.mjs';
import { rollingUpgrade } from './scenarios/rolling-upgrade.mjs';
import { sampleApp } from './scenarios/sample-app.mjs';
import { settings } from './scenarios/settings.mjs';
import { zones } from './scenarios/zones.mjs';

/** GWYH_OFFLOAD=false runs every scenario on the plain socket. */
const offload = process.env.GWYH_OFFLOAD;

const ALL = Object.keys(RELEASES);

/** `options` are the module options of the scenario's instances. */
const SCENARIOS = [
  ...ALL.map(release => ({ name: 'published types', releases: [release], run: publishedTypes })),
  { name: 'known changes to types', releases: [], run: knownChanges },
  {
    name: 'exports, methods and metric names',
    releases: ALL,
    run: publicNames,
    options: { keys: [`base64:${randomBytes(32).toString('base64')}`] },
  },
  // Release 0.2.0 has every option and variable of 0.1.0.
  { name: 'options and variables', releases: ['0.2.0'], run: settings },
  { name: 'command line', releases: ['0.2.0'], run: commandLine, options: { requests: true } },
  // One feed each makes a ring, so each version has to relay the others' events.
  { name: 'mixed ring with a hex key', releases: ALL, run: mixedCluster, options: { subscriptions: 1 } },
  {
    name: 'mixed ring with padded runs and size probes',
    releases: ALL,
    run: mixedCluster,
    options: { subscriptions: 1 },
    isIsolated: true,
  },
  {
    name: 'mixed cluster with a passphrase, on the plain socket',
    offload: false,
    releases: ALL,
    run: mixedCluster,
    options: { keys: ['Grüße from 2 Versions'], cluster: 'Shop' },
  },
  {
    name: 'hubs and restricted events',
    releases: ALL,
    run: zones,
    options: { strategy: 'hub-and-spoke', subscriptions: 3 },
  },
  {
    name: 'requests, tags and channels across old nodes',
    releases: ALL,
    run: requestsAcrossOldNodes,
    options: { subscriptions: 1 },
  },
  { name: 'requests in both directions', releases: ['0.2.0'], run: requests, options: { requests: true } },
  { name: 'queue groups', releases: ALL, run: queueGroups },
  { name: 'cache invalidations', releases: ['0.2.0'], run: cache },
  { name: 'rolling upgrade under events', releases: ['0.1.0'], run: rollingUpgrade },
  {
    name: 'rolling upgrade under events, requests and invalidations',
    releases: ['0.2.0'],
    run: rollingUpgrade,
    options: { requests: true },
  },
  ...ALL.map(release => ({ name: 'released sample app', releases: [release], run: sampleApp })),
];

const titleOf = ({ name, releases }) => (releases.length > 0 ? `${name} (${releases.join(', ')})` : name);

const selected = SCENARIOS.filter(scenario => titleOf(scenario).includes(process.argv[2] ?? ''));
if (selected.length === 0) throw new Error(`No such scenario. Choose from: ${SCENARIOS.map(titleOf).join('; ')}`);

const versions = [...new Set(selected.flatMap(({ releases }) => releases)), CURRENT];
console.log(`Installing ${versions.join(', ')}`);
await installVersions(versions);

for (const scenario of selected) {
  const cluster = new Cluster(
    { keys: [`hex:${randomBytes(32).toString('hex')}`], ...scenario.options },
    { offload: scenario.offload ?? offload },
  );
  const started = performance.now();
  try {
    if (scenario.isIsolated) await cluster.isolate();
    const summary = await scenario.run(cluster, scenario.releases);
    await cluster.stopAndCheck();
    console.log(`ok    ${titleOf(scenario)}: ${summary} (${Math.round((performance.now() - started) / 1_000)} s)`);
  } catch (error) {
    process.exitCode = 1;
    console.error(`FAIL  ${titleOf(scenario)}\n${error.stack}\n${cluster.warnings.join('\n')}`);
  } finally {
    cluster.kill();
  }
}
