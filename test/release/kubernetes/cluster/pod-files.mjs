// Each pod has its own /etc, and its volumes must be mounted there.
import { chownSync, existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { api, NAMESPACE } from './api.mjs';
import { HOST_ADDRESS } from './host.mjs';

export const pathInPod = (podName, path) => join('/run/pods', podName, path);

export function writeEtc(podName, address, { securityContext }) {
  const files = {
    'resolv.conf': [
      'search default.svc.cluster.local svc.cluster.local cluster.local',
      `nameserver ${HOST_ADDRESS}`,
      'options ndots:5',
    ],
    'nsswitch.conf': ['hosts: files dns'],
    hosts: ['127.0.0.1 localhost', `${address} ${podName}`, `${HOST_ADDRESS} database`],
    passwd: [`node:x:${securityContext.runAsUser}:${securityContext.fsGroup}::/:/bin/sh`],
  };
  const etc = pathInPod(podName, '/etc');
  mkdirSync(etc, { recursive: true });
  for (const [name, lines] of Object.entries(files)) writeFileSync(join(etc, name), `${lines.join('\n')}\n`);
}

export async function syncSecrets(podName, { containers, volumes, securityContext }) {
  for (const { name, mountPath } of containers[0].volumeMounts) {
    const { secretName, defaultMode } = volumes.find(volume => volume.name === name).secret;
    const secret = await api('GET', `${NAMESPACE}/secrets/${secretName}`);
    writeSecret(pathInPod(podName, mountPath), secret, defaultMode, securityContext.fsGroup);
  }
}

/** Like a real kubelet, this swaps the symlink `..data`, and never touches the path that the application reads. */
function writeSecret(volume, { metadata, data }, mode, group) {
  const version = `..${metadata.resourceVersion}`;
  if (existsSync(join(volume, version))) return;
  mkdirSync(join(volume, version), { recursive: true });
  for (const [name, value] of Object.entries(data)) {
    const file = join(volume, version, name);
    writeFileSync(file, value, { encoding: 'base64', mode });
    chownSync(file, 0, group);
    if (!existsSync(join(volume, name))) symlinkSync(`..data/${name}`, join(volume, name));
  }
  symlinkSync(version, join(volume, '..data_tmp'));
  renameSync(join(volume, '..data_tmp'), join(volume, '..data'));
}
