// A stand-in for kube-proxy or an ingress, in front of the gateway's Service.
import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { httpGet } from '../http-get.mjs';
import { watch } from './api.mjs';

/** How long a real proxy takes to follow a change of the endpoints. */
const LAG_MS = 1_000;

let origins = [];

export async function startProxy() {
  await watch('/apis/discovery.k8s.io/v1/endpointslices', async ({ metadata, endpoints, ports }) => {
    if (metadata.labels['kubernetes.io/service-name'] !== 'gateway') return;
    await delay(LAG_MS);
    const ready = (endpoints ?? []).filter(({ conditions }) => conditions.ready);
    origins = ready.map(({ addresses }) => `http://${addresses[0]}:${ports[0].port}`);
  });
}

export async function callGateway(path) {
  if (origins.length === 0) return { ok: false, body: 'The Service has no endpoint.' };
  const origin = origins[randomInt(origins.length)];
  return httpGet(`${origin}/${path}`);
}
