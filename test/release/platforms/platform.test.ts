import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhNode } from '../../../lib/runtime/index.js';

const BINARIES = {
  musl: { sodium: 'linux-x64-musl/sodium-native.node', koffi: 'musl_x64/koffi.node' },
  arm64: { sodium: 'linux-arm64/sodium-native.node', koffi: 'linux_arm64/koffi.node' },
};

it("the tests run on the platform's own binaries, and on the intended socket", async () => {
  const { sodium, koffi } = BINARIES[process.env.PLATFORM];
  const hasOffload = process.env.GWYH_OFFLOAD === 'true';
  const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger: { log() {}, warn() {}, error() {} } });
  onTestFinished(() => node.close());
  await node.start();
  const loaded = readFileSync('/proc/self/maps', 'utf8');
  for (const binary of hasOffload ? [sodium, koffi] : [sodium]) expect(loaded).toContain(binary);
  expect(node.metrics().socketOffload).toBe(Number(hasOffload));
});
