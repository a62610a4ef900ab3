// The network and the mounts that all pods share.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { shell } from './programs.mjs';

const SUBNET = '10.244.0';
export const HOST_ADDRESS = `${SUBNET}.1`;
/** The pods' user may have no access to the original folders of the application and of Node.js. */
export const IMAGE = '/run/image';
export const NODE_PREFIX = '/run/node';

let hosts = 1;

export async function prepareHost() {
  assert.equal(process.pid, 1, 'This needs namespaces of its own. Run: npm run test:system -- kubernetes');
  // Without a fixed MAC address, a bridge changes its own as pods come and go.
  await shell(`
    mount -t tmpfs tmpfs /run
    mkdir ${IMAGE} ${NODE_PREFIX}
    mount --bind --read-only image ${IMAGE}
    mount --bind --read-only '${join(process.execPath, '../..')}' ${NODE_PREFIX}
    ip link set lo up
    ip link add name pods address 02:00:00:00:00:01 type bridge
    ip address add ${HOST_ADDRESS}/24 dev pods
    ip link set pods up`);
}

/** Creates a network namespace on the bridge, and returns its address. */
export async function addNetwork(name) {
  hosts++;
  const address = `${SUBNET}.${hosts}`;
  await shell(`
    ip netns add ${name}
    ip link add name veth${hosts} type veth peer name eth0 netns ${name}
    ip link set veth${hosts} master pods up
    ip -netns ${name} address add ${address}/24 dev eth0
    ip -netns ${name} link set eth0 up
    ip -netns ${name} link set lo up`);
  return address;
}

export const removeNetwork = name => shell(`ip netns delete ${name}`);
