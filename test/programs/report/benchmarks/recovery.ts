import { type RecoveryResult, type Side, SIDES } from '../../bench/recovery/recovery.js';
import { spreadTable } from '../text.js';
import type { Section } from './section.js';

export const recovery: Section<RecoveryResult> = {
  name: 'recovery',
  title: 'Connection state recovery',
  countRuns: results => results.flatMap(({ runs }) => runs).length,
  body(results) {
    const { clients, events } = results[0]!;
    const samples = results
      .flatMap(({ runs }) => runs)
      .flatMap(run => Object.entries(run).map(([side, ms]) => ({ side: side as Side, ms, ratio: ms / run.builtIn })));
    return [
      `${clients.toLocaleString('en')} socket.io clients disconnect, and ${events.toLocaleString('en')} events go to other rooms. All clients then reconnect at once, over loopback.
The figure is the CPU time of the server processes until all have recovered, WebSocket handshakes included. With two
instances, both count. Each sample has new processes.`,
      spreadTable(samples, {
        labels: { Adapter: sample => SIDES[sample.side] },
        figures: { 'CPU per client, ms': sample => sample.ms, 'Ratio to built-in': sample => sample.ratio },
      }),
    ];
  },
};
