import { writeFileSync } from 'node:fs';
import { eventually } from '../eventually.mjs';
import { api, API_SERVER, CERTIFICATE, NAMESPACE, TOKEN } from './api.mjs';
import { HOST_ADDRESS } from './host.mjs';
import { shell, startDaemon } from './programs.mjs';

export const KUBECONFIG = `${process.env.HOME}/.kube/config`;
const PRIVATE_KEY = '/run/tls.key';
const TOKENS = '/run/tokens.csv';
const ETCD = 'http://127.0.0.1:2379';

export async function startControlPlane() {
  await createCredentials();
  startDaemon('etcd', { 'data-dir': '/run/etcd', 'listen-client-urls': ETCD, 'advertise-client-urls': ETCD });
  startDaemon('kube-apiserver', {
    'etcd-servers': ETCD,
    'bind-address': '127.0.0.1',
    'advertise-address': HOST_ADDRESS,
    'tls-cert-file': CERTIFICATE,
    'tls-private-key-file': PRIVATE_KEY,
    'token-auth-file': TOKENS,
    'service-cluster-ip-range': '10.96.0.0/16',
    'service-account-key-file': PRIVATE_KEY,
    'service-account-signing-key-file': PRIVATE_KEY,
    'service-account-issuer': API_SERVER,
    // The stand-in kubelet mounts no tokens, and sends no heartbeats.
    'disable-admission-plugins': 'ServiceAccount,TaintNodesByCondition',
  });
  await eventually(() => api('GET', `${NAMESPACE}/services/kubernetes`));
  const client = { kubeconfig: KUBECONFIG, 'leader-elect': false, 'secure-port': 0 };
  startDaemon('kube-scheduler', client);
  startDaemon('kube-controller-manager', { ...client, controllers: 'deployment,replicaset,endpoint,endpointslice' });
}

async function createCredentials() {
  writeFileSync(TOKENS, `${TOKEN},admin,admin,system:masters\n`);
  await shell(`
    openssl req -x509 -newkey rsa:2048 -nodes -keyout ${PRIVATE_KEY} -out ${CERTIFICATE} \
      -subj /CN=test -addext subjectAltName=IP:127.0.0.1
    kubectl config set-cluster test --server ${API_SERVER} --certificate-authority ${CERTIFICATE}
    kubectl config set-credentials test --token ${TOKEN}
    kubectl config set-context test --cluster test --user test
    kubectl config use-context test`);
}
