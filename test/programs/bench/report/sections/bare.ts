import { numberText } from '../../../../support/report/texts.js';
import { bare, BARE_LISTENERS, type BareResult, jumbo, JUMBO_MTU } from '../../bare/bare.js';
import { EVENT_BYTES } from '../../bare/event-bytes.js';
import { pathText } from '../../hosts.js';
import type { Section } from '../section.js';
import { figuresTable, toNats } from './transports.js';

const TERMS = { item: 'Without Nest', conditions: `${BARE_LISTENERS} listeners` };

export const bareSection: Section<BareResult> = {
  name: 'bare',
  title: 'Without Nest',
  bench: bare,
  targets: [
    {
      ...TERMS,
      figure: 'lost',
      bound: 'at most',
      limit: 0,
      unit: '',
      measure: ({ transports }) => transports.gwyh?.lost ?? NaN,
    },
    { ...TERMS, figure: 'throughput / nats.js', bound: 'at least', limit: 0.8, unit: 'x', measure: toNats },
  ],
  body: result => [
    `\`GwyhNode\` and nats.js with events of ${EVENT_BYTES} bytes: one emitter and ${result.listeners} listeners, ${pathText(result.path)}.
The method is that of [Transports](#transports). "Sealed" packs the events into encrypted 1,200-byte datagrams for each listener,
without gossip or retransmission. It shows what Node.js sockets and the cipher allow: one system call per datagram, where TCP
moves many kilobytes in one.`,
    figuresTable(result),
  ],
  readme: result =>
    Number.isNaN(toNats(result))
      ? []
      : [
          `Without Nest on either side, gwyh reaches ${numberText(toNats(result), 2)}x the throughput of unencrypted nats.js.`,
        ],
};

export const jumboSection: Section<BareResult> = {
  name: 'jumbo',
  title: 'Jumbo frames',
  bench: jumbo,
  targets: [],
  body: result => [
    `As [Without Nest](#without-nest), on links with an MTU of ${numberText(JUMBO_MTU)}, and with
[\`maxDatagramBytes\`](reference/options.md#datagram-size) raised to match.`,
    figuresTable(result),
  ],
  readme: result =>
    Number.isNaN(toNats(result))
      ? []
      : [`With jumbo frames and a matching \`maxDatagramBytes\`, it reaches ${numberText(toNats(result), 2)}x.`],
};
