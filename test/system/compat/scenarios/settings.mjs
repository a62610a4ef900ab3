import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { appDirectory, packageDirectory, RELEASE, run, VERSIONS } from '../installations.mjs';

/** Invalid for every variable except a zone or cluster name, so the outcome shows whether the variable is read. */
function malformedFor(name) {
  // Any text passes for a list of unknown codes.
  if (name === 'GWYH_MUTED_WARNINGS') return '[1]';
  return '[?'.repeat(['GWYH_SERVICE', 'GWYH_QUEUE'].includes(name) ? 200 : 1);
}

/** Values for the settings whose default is missing or not a scalar. */
const EXAMPLES = {
  bind: '127.0.0.1:7000',
  advertise: '127.0.0.1:7001',
  peers: '127.0.0.1:7002,127.0.0.1:7003',
  keys: `hex:${'0123456789abcdef'.repeat(4)}`,
  zone: 'east',
  cluster: 'shop',
  service: 'orders',
  queue: 'workers',
  maxDatagramBytes: 1_400,
  tags: 'role=api,tier=1',
  inheritAppConfig: true,
  concurrency: 8,
  deliverToSelf: false,
  gracePeriodMs: '20s',
  expectedGroups: '{"mail":["order.created"]}',
  'backoff.initialMs': 100,
  'backoff.maxMs': '1m',
  detectionTimeMs: '5s',
  'repairCache.maxBytes': '64MiB',
};

/** Every released option and variable is still accepted, and every variable is still read. */
export async function settings(cluster) {
  // Only the release is read through a private module, whose path cannot change any more.
  const path = join(packageDirectory(RELEASE), 'dist/lib/runtime/config/option-table.js');
  const { VARIABLES, variableOf, ...exported } = await import(pathToFileURL(path));
  const defaults = Object.entries(exported)
    .filter(([name]) => /_(OPTIONS|EXTRAS)$/.test(name))
    .flatMap(([, table]) => Object.entries(table).map(([option, entry]) => [option, entry.default]));
  const values = Object.entries({ ...Object.fromEntries(defaults), ...EXAMPLES });

  const keyFile = join(appDirectory(RELEASE), 'keys.txt');
  writeFileSync(keyFile, cluster.options.keys[0]);
  const variables = [...values.map(([option, value]) => [variableOf(option), `${value}`]), ['GWYH_KEYS_FILE', keyFile]];
  assert.deepEqual(new Set(variables.map(([name]) => name)), new Set(VARIABLES));

  const valid = [
    ...values.map(([option, value]) => ({
      options: option.split('.').reduceRight((inner, name) => ({ [name]: inner }), value),
    })),
    ...variables.map(([name, value]) => ({ variables: { [name]: value } })),
  ];
  const malformed = VARIABLES.map(name => ({ variables: { [name]: malformedFor(name) } }));
  const cases = [{}, ...valid, ...malformed];
  const [released, current] = await Promise.all(
    VERSIONS.map(async version => {
      const output = await run(process.execPath, [join(appDirectory(version), 'settings.mjs'), JSON.stringify(cases)]);
      return JSON.parse(output);
    }),
  );
  for (const [i, given] of cases.entries()) {
    const text = JSON.stringify(given);
    if (valid.includes(given)) assert.notEqual(released[i], 'refused', `${RELEASE} refuses ${text}`);
    if (malformed.includes(given)) assert.notEqual(released[i], released[0], `${RELEASE} ignores ${text}`);
    assert.equal(current[i], released[i], `${text} gives "${current[i]}" instead of "${released[i]}"`);
  }
  return `${values.length} options, ${VARIABLES.length} variables`;
}
