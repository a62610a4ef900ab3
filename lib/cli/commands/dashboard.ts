import { startDashboard } from '../../dashboard/index.js';
import type { GlobalFlags } from '../arguments.js';
import { print, toJson } from '../output.js';
import { join, OBSERVING, visit } from '../visit.js';

/** Runs until a signal ends the visit. */
export async function dashboard(flags: GlobalFlags & { readonly port: number }): Promise<number> {
  let starting: ReturnType<typeof startDashboard> | undefined;
  try {
    return await visit(flags, OBSERVING, async node => {
      starting = startDashboard(node, { port: flags.port, background: true });
      const { url } = await starting;
      await join(node, flags);
      print(flags.json ? toJson({ url }) : `Live map: ${url} (Ctrl-C to stop)`);
      return new Promise<never>(() => undefined);
    });
  } finally {
    await (await starting)?.close();
  }
}
