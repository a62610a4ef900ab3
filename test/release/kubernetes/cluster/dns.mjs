import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { eventually } from '../eventually.mjs';
import { KUBECONFIG } from './control-plane.mjs';
import { HOST_ADDRESS } from './host.mjs';
import { startDaemon } from './programs.mjs';

/** Common clusters cache names for at most 30 s. The second block stands in for an upstream server. */
const COREFILE = `
cluster.local {
  bind ${HOST_ADDRESS}
  kubernetes cluster.local {
    kubeconfig ${KUBECONFIG} test
    ttl 30
  }
  cache 30
  loadbalance
  errors
}
. {
  bind ${HOST_ADDRESS}
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;

let server;

export async function startDns() {
  writeFileSync('Corefile', COREFILE);
  server = startDaemon('coredns', { conf: 'Corefile' });
  const resolver = new Resolver();
  resolver.setServers([HOST_ADDRESS]);
  await eventually(() => resolver.resolve4('kubernetes.default.svc.cluster.local'));
}

export async function stopDns() {
  server.kill('SIGKILL');
  await once(server, 'exit');
}
