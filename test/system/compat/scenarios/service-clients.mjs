import assert from 'node:assert/strict';
import { CURRENT, isAtLeast } from '../installations.mjs';

const isNamed = version => !['0.1.0', '0.2.0'].includes(version);
const hasServiceEvents = version => isAtLeast(version, '0.5.0');

/** A service's group gets the events for it, and no other service sees them. Before 0.5.0, a plain handler is reported. */
export async function serviceClients(cluster, releases) {
  const handlers = { work: 'workers', news: false };
  const versions = [...releases, CURRENT];
  const instances = await cluster.add(
    ...versions.map(version => ({ version, handlers, ...(isNamed(version) && { service: version }) })),
  );
  const [emitter] = await cluster.add({ version: CURRENT });
  for (const version of versions.filter(isNamed)) {
    assert.deepEqual(await emitter.call('confirm', version, 'work', `work/${version}`), []);
    assert.deepEqual(
      await emitter.call('confirm', version, 'news', `news/${version}`),
      hasServiceEvents(version) ? [] : ['unsupported'],
    );
  }
  const earlierEmitters = versions.filter(version => version !== CURRENT && hasServiceEvents(version));
  for (const version of earlierEmitters)
    assert.deepEqual(
      await instances[versions.indexOf(version)].call('confirm', CURRENT, 'news', `from/${version}`),
      [],
    );
  await emitter.call('emitTo', 'news', 'all/news/0');
  for (const [i, version] of versions.entries()) {
    const expected = [
      isNamed(version) && `work/${version}`,
      hasServiceEvents(version) && `news/${version}`,
      ...(version === CURRENT ? earlierEmitters.map(each => `from/${each}`) : []),
      'all/news/0',
    ].filter(Boolean);
    await instances[i].receives(expected);
    assert.deepEqual([...instances[i].received.keys()], expected);
  }
  assert.match(emitter.warnings.shift(), /"0.3.0" has members of an earlier release/);
  return `${versions.filter(isNamed).length} services got only their own events`;
}
