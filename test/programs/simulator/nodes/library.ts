import { useVirtualTimers } from './clock.js';

/** The public entry points, of this or an earlier commit. */
export type Library = typeof import('../../../../lib/index.js') &
  typeof import('../../../../lib/cache/index.js') &
  typeof import('../../../../lib/testing/index.js');

/** Loads a compiled `lib` folder. The process has no real timers afterwards. */
export async function loadLibrary(folder: URL): Promise<Library> {
  for (const name of Object.keys(process.env)) if (name.startsWith('GWYH_')) delete process.env[name];
  useVirtualTimers();
  const entryPoints = ['index.js', 'cache/index.js', 'testing/index.js'];
  return Object.assign({}, ...(await Promise.all(entryPoints.map(file => import(new URL(file, folder).href)))));
}
