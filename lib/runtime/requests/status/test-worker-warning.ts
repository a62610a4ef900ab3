import type { NodeId } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { isTestWorker } from '../../config/test-worker.js';
import { isVisitor } from '../../members/visitor.js';
import { udpNetwork } from '../../network/udp-network.js';
import type { StatusHost } from './status-service.js';

const MAX_OWN_NODES = 1_000;

/** The latest nodes of this worker. A test that starts several means them to meet. */
const ownNodes: NodeId[] = [];

/** With default settings, parallel test files and a dev server form one cluster. Warns when a test meets such a process. */
export function warnOfJoinedTests(node: StatusHost, settings: NodeSettings): void {
  const { keys, cluster, network, isPeersDefault, logger } = settings;
  if (network !== udpNetwork || !isTestWorker(process.env)) return;
  if (ownNodes.push(node.id) > MAX_OWN_NODES) ownNodes.shift();
  if (keys !== undefined || cluster !== 'default' || !isPeersDefault) return;
  const stop = node.on('up', member => {
    if (isVisitor(node) || isVisitor(member) || ownNodes.includes(member.id)) return;
    stop();
    logger.warnOfSetup(
      'GWYH_CLUSTER_TEST_NOT_ISOLATED',
      'This test has joined another process, such as a parallel test file or a dev server. The two receive each ' +
        "other's events, and invalidate each other's caches. Isolate your tests with GWYH_BIND=127.0.0.1:0 and " +
        'GWYH_PEERS=[], or start them with createTestCluster().',
      // The logger of Nest's testing module prints only errors.
      'error',
    );
  });
}
