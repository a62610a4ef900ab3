import { describe, expect, it } from 'vitest';
import { warnOfDiscardedHosts } from '../../../../../lib/runtime/monitoring/warnings/address-warning.js';
import { MemberLabels } from '../../../../../lib/runtime/monitoring/warnings/member-labels.js';
import {
  explainPartition,
  PartitionWarnings,
} from '../../../../../lib/runtime/monitoring/warnings/partition-warnings.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const ID = 'a'.repeat(32);
const NAME = { service: 'shop', host: 'pod' };

function recorder() {
  const lines = [];
  return { lines, logger: { log: line => lines.push(line), warn: (_code, line) => lines.push(line) } };
}

function createLabels(known) {
  const { lines, logger } = recorder();
  const network = new VirtualNetwork();
  const fetched = [];
  const source = {
    nameOf: () => known.name,
    addressOf: () => known.address,
    fetchName: id => !known.name && fetched.push(id) > 0,
  };
  return { lines, network, fetched, labels: new MemberLabels({ logger, network }, source) };
}

describe('a member in a message', () => {
  it.each([
    [{}, ID, `member ${ID}`],
    [{ address: 'ip:1' }, `${ID} (ip:1)`, `member ${ID} (ip:1)`],
    [{ name: NAME }, `${ID} ("shop" on "pod")`, '"shop" on "pod"'],
    [{ name: NAME, address: 'ip:1' }, `${ID} ("shop" on "pod", ip:1)`, '"shop" on "pod" (ip:1)'],
  ])('is described by what is known: %j', (known, label, name) => {
    const { lines, labels } = createLabels(known);
    labels.log(`Node ${ID} is back.`);
    expect([lines, labels.nameOf(ID)]).toEqual([[`Node ${label} is back.`], name]);
  });

  it('delays a warning by 250 ms if its name has to be fetched', () => {
    const known = {};
    const { lines, network, labels } = createLabels(known);
    for (const message of [`node ${ID}`, 'nobody']) labels.warn('code', message);
    network.advance(249);
    known.name = NAME;
    labels.warn('code', `known node ${ID}`);
    network.advance(1);
    labels.reportPending();
    expect(lines).toEqual(['nobody', `known node ${ID} ("shop" on "pod")`, `node ${ID} ("shop" on "pod")`]);
  });

  it.each([
    ['the node closes', labels => labels.reportPending()],
    ['it is repeated', labels => labels.warn('code', `node ${ID}`)],
  ])('does not delay it any longer when %s', (_, hurry) => {
    const { lines, network, fetched, labels } = createLabels({});
    labels.fetchName('other');
    labels.warn('code', `node ${ID}`);
    hurry(labels);
    expect(lines).toHaveLength(1);
    network.advance(1_000);
    expect([lines, fetched]).toEqual([[`node ${ID}`], ['other', ID]]);
  });
});

function createPartitionWarnings() {
  const { lines, logger } = recorder();
  return { lines, warnings: new PartitionWarnings(logger, { nameOf: id => id }) };
}

describe('a possible partition', () => {
  it.each([
    ['', 0, undefined],
    ['a', 1, undefined],
    ['a', 0, '1 of 1 members: a.'],
    ['ab', 3, undefined],
    ['abc', 3, '3 of 6 members: a, b, c.'],
    ['abcde', 1, '5 of 6 members: a, b, c and 2 more.'],
  ])(
    'is logged if the lost members %j are at least half, beside %i others, and no single crash',
    (lost, remaining, text) => {
      const { lines, warnings } = createPartitionWarnings();
      warnings.membersLost({ since: time => (time === 40_000 ? [...lost] : []) }, remaining, 100_000);
      expect(lines).toEqual(Array(text ? 1 : 0).fill(expect.stringContaining(String(text))));
    },
  );

  it('is logged at most once a minute', () => {
    const { lines, warnings } = createPartitionWarnings();
    const counts = [40_000, 99_999, 100_000].map(
      now => (warnings.membersLost({ since: () => ['a'] }, 0, now), lines.length),
    );
    expect(counts).toEqual([1, 1, 2]);
  });

  it('names each silent seed once for as long as it is listed', () => {
    const { lines, warnings } = createPartitionWarnings();
    for (const ports of [[], [1], [1], [1, 2], [2], [1, 2]])
      warnings.seedsSilent(ports.map(port => ({ address: '10.0.0.1', port })));
    expect(lines).toEqual([1, 2, 1].map(port => expect.stringContaining(`once in 3 minutes: 10.0.0.1:${port}. `)));
  });

  it('is explained by the missing members, or else by the seeds', () => {
    expect([['a', 'b'], []].map(explainPartition)).toEqual(['Missing: a, b.', expect.stringContaining('No seed')]);
  });
});

it('only an own address that members would discard draws a warning', () => {
  const { lines, logger } = recorder();
  warnOfDiscardedHosts(
    ['10.0.0.1', '0.0.0.0', '::', 'name.test', '224.0.0.1', '::ffff:224.0.0.1', '::ffff:10.0.0.1'],
    logger,
  );
  expect(lines.map(line => /such as (\S+)/.exec(line)[1])).toEqual(['224.0.0.1', '::ffff:224.0.0.1']);
});
