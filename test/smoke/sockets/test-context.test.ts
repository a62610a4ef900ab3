import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { compileFunction, createContext } from 'node:vm';
import { expect, it, onTestFinished } from 'vitest';
import { HAS_OFFLOAD } from '../../support/nodes/offload.js';

/** Evaluates the CommonJS build in a context of its own, as Jest does, and lists the packages that it asks that context for. */
function loadInContext(entryPoint) {
  const globals = ['process', 'Buffer', 'Uint8Array', 'TextEncoder', 'TextDecoder', 'AbortController', 'performance'];
  const timers = ['setTimeout', 'clearTimeout', 'setImmediate', 'queueMicrotask'];
  const parsingContext = createContext(Object.fromEntries([...globals, ...timers].map(key => [key, globalThis[key]])));
  const modules = new Map();
  const packages = [];
  function load(file) {
    if (modules.has(file)) return modules.get(file).exports;
    const module = { exports: {} };
    modules.set(file, module);
    const native = createRequire(file);
    const require = name => {
      if (name.startsWith('.')) return load(native.resolve(name));
      packages.push(name);
      return native(name);
    };
    const scope = { module, exports: module.exports, require, __filename: file };
    compileFunction(readFileSync(file, 'utf8'), Object.keys(scope), { parsingContext })(...Object.values(scope));
    return module.exports;
  }
  return { ...load(join(import.meta.dirname, '../../../dist/cjs', entryPoint)), packages };
}

it.runIf(HAS_OFFLOAD)(
  "a test's context gets an offloaded socket without koffi, which would keep it alive",
  async () => {
    const { GwyhNode, packages } = loadInContext('runtime/index.js');
    const node = new GwyhNode({
      bind: '127.0.0.1:0',
      peers: [],
      offload: true,
      logger: { log() {}, warn() {}, error() {} },
    });
    onTestFinished(() => node.close());
    await node.start();
    expect(node.metrics().socketOffload).toBe(1);
    expect(packages).toContain('sodium-native');
    expect(packages).not.toContain('koffi');
  },
);
