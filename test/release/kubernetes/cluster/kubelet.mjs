// A stand-in for the kubelet of one node.
import { api, NAMESPACE, watch } from './api.mjs';
import { Pod } from './pod.mjs';

const pods = new Map();

export const allPods = () => [...pods.values()];
export const runningPods = () => allPods().filter(pod => pod.container?.isRunning);

export async function startKubelet() {
  await api('POST', '/api/v1/nodes', { metadata: { name: 'node' }, status: { capacity: { pods: '110' } } });
  await watch(`${NAMESPACE}/pods`, ({ metadata, spec }) => {
    if (!spec.nodeName) return;
    if (!pods.has(metadata.name)) {
      const pod = new Pod(metadata, spec);
      pods.set(metadata.name, pod);
      void pod.run();
    }
    if (metadata.deletionTimestamp) pods.get(metadata.name).delete();
  });
}
