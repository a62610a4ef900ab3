import { expect, it } from 'vitest';
import { checkHandshake } from '../../../lib/cli/doctor/join-checks.js';
import { checkPaths, PathTests } from '../../../lib/cli/doctor/path-checks.js';
import { instancesOf, survey } from '../../../lib/cli/survey.js';
import { ASKING } from '../../../lib/cli/visit.js';
import { GWYH_VISITOR, GwyhInspector, GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

async function visitCluster() {
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const shared = { network, logger, keys: `hex:${'ab'.repeat(32)}`, peers: '10.0.0.1' };
  const nodes = [1, 2, 3].map(i => new GwyhNode({ ...shared, bind: `10.0.0.${i}` }));
  const visitor = new GwyhNode({ ...shared, ...ASKING, zone: GWYH_VISITOR, bind: '10.0.1.1' });
  for (const node of [...nodes, visitor]) await node.start();
  await network.run(3_000);
  const settle = async promise => {
    await network.run(10_000);
    return promise;
  };
  return { network, nodes, visitor, settle };
}

it('does not report a member that leaves during the survey as silent', async () => {
  const { network, nodes, visitor, settle } = await visitCluster();
  network.block(visitor.address, nodes[2].address);
  const reports = survey(visitor, 5_000);
  void nodes[2].close();
  expect((await settle(reports)).map(({ answer }) => answer)).toEqual(['ok', 'ok']);
});

it('does not blame a firewall for a member that leaves during the path checks', async () => {
  const { nodes, visitor, settle } = await visitCluster();
  const paths = new PathTests(new GwyhInspector(visitor), visitor.id, instancesOf(visitor));
  await settle(nodes[2].close());
  const reports = await settle(survey(visitor, 1_000, ({ member }) => paths.from(member.id)));
  const findings = checkPaths(await settle(paths.results()), visitor.id, reports);
  expect(findings).toMatchObject([
    { level: 'ok', message: 'Members that answer: 2, on all 6 tested paths.' },
    { level: 'ok' },
  ]);
});

it('does not claim to have joined without a link', () => {
  const status = { isReady: false, metrics: { members: 2 }, keyFingerprints: [] };
  expect(checkHandshake(status, 'default')).toMatchObject({ level: 'fail', message: expect.stringContaining('link') });
});

it.each([
  [0, /^No seed answered\. .*look alike/, /^Wrong key/],
  [3, /could not send 3 datagrams/, /firewall/],
])('names the likeliest cause of a failed handshake after %i send errors', (sendErrors, message, firstFix) => {
  const metrics = { members: 0, datagramsReceived: 0, sendErrors };
  const status = { isReady: false, metrics, keyFingerprints: ['0a1b2c3d'], clock: 0, seeds: ['10.0.0.1:6969'] };
  const finding = checkHandshake(status, 'default');
  expect(finding.message).toMatch(message);
  expect(finding.fix[0]).toMatch(firstFix);
  expect(finding.fix.join()).toContain('Wrong key');
});
