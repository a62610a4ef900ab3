import { bytesText, countText, markdownTable, numberText, percentText } from '../../../../support/report/texts.js';
import { type SizeFigures, wire, type WireResult } from '../../wire/wire.js';
import type { BenchTarget, Section } from '../section.js';

const MIDDLE_BYTES = 1_024;
const LARGE_BYTES = 60 * 1_024;

export const wireSection: Section<WireResult> = {
  name: 'wire',
  title: 'Wire',
  bench: wire,
  isLong: true,
  targets: [
    target(MIDDLE_BYTES, 'throughput / sealed pair', 0.7, bytesToSealed),
    target(LARGE_BYTES, 'throughput / sealed pair', 0.7, bytesToSealed),
  ],
  body,
};

function target(
  bytes: number,
  figure: string,
  limit: number,
  of: (figures: SizeFigures) => number,
): BenchTarget<WireResult> {
  const measure = ({ sizes }: WireResult) => {
    const figures = sizes.find(each => each.bytes === bytes);
    return figures === undefined ? NaN : of(figures);
  };
  return { item: 'Wire', conditions: bytesText(bytes), figure, bound: 'at least', limit, unit: 'x', measure };
}

function bytesToSealed({ carriers }: SizeFigures): number {
  return carriers.gwyh.megabytesPerSecond / carriers.sealed.megabytesPerSecond;
}

function body({ rounds, sizes }: WireResult): string[] {
  const rows = sizes.flatMap(({ bytes, carriers }) =>
    Object.entries(carriers).map(([name, { messagesPerSecond, megabytesPerSecond, lost, cpuSecondsPerGigabyte }]) => [
      bytesText(bytes),
      name,
      numberText(messagesPerSecond, 0),
      numberText(megabytesPerSecond, 1),
      percentText(lost),
      numberText(cpuSecondsPerGigabyte, 2),
    ]),
  );
  return [
    `Two nodes without Nest, in separate processes **on loopback**, where datagrams are larger and not paced, compared with two pairs of bare sockets (medians of ${countText(rounds, 'round')}). The raw
pair sends one datagram per message, split at 60 KiB, with flow control only. The sealed pair also encrypts and decrypts. Neither
retransmits. One MB is 10^6 bytes of payload, and CPU is the total of both processes.`,
    markdownTable(['Message', 'Carrier', 'Messages/s', 'MB/s', 'Lost', 'CPU s/GB'], rows),
    ratioTable(sizes),
  ];
}

function ratioTable(sizes: readonly SizeFigures[]): string {
  const rows = sizes.map(({ bytes, carriers, ratio }) => [
    bytesText(bytes),
    numberText(carriers.gwyh.messagesPerSecond, 0),
    numberText(carriers.gwyh.megabytesPerSecond, 1),
    `${numberText(ratio.toSealed)}x`,
    `${numberText(ratio.toRaw)}x`,
  ]);
  return markdownTable(['message', 'gwyh, messages/s', 'gwyh, MB/s', 'gwyh / sealed pair', 'gwyh / raw pair'], rows);
}
