import { markdownTable, numberText, percentText } from '../../../../support/report/texts.js';
import { engine, type EngineResult, type OperationFigures } from '../../engine/engine.js';
import type { BenchTarget, Section } from '../section.js';

const EMIT = 'emit path';
const RECEIVE = 'receive path';
/** What the receive path does that any transport would: the data are the application's, the promise is the handler's. */
const HANDLE = 'handle alone';

export const engineSection: Section<EngineResult> = {
  name: 'engine',
  title: 'Engine',
  bench: engine,
  isLong: true,
  targets: [timeTarget(EMIT, 5), garbageTarget(EMIT), timeTarget(RECEIVE, 4), garbageTarget(RECEIVE, HANDLE)],
  body,
};

/** The median, as it is what applications see. */
function timeTarget(path: string, limit: number): BenchTarget<EngineResult> {
  const measure = (result: EngineResult) => (operationOf(result, path)?.ns ?? NaN) / 1_000;
  return { item: 'Engine', conditions: path, figure: 'time per event', bound: 'at most', limit, unit: 'µs', measure };
}

/** @param without an operation whose garbage is not ours. */
function garbageTarget(path: string, without?: string): BenchTarget<EngineResult> {
  const measure = (result: EngineResult) => ownGarbageOf(result, path, without);
  return {
    item: 'Engine',
    conditions: path,
    figure: 'own allocation per event',
    bound: 'at most',
    limit: 300,
    unit: 'B',
    measure,
  };
}

function operationOf({ operations }: EngineResult, name: string): OperationFigures | undefined {
  return operations.find(operation => operation.name === name);
}

function ownGarbageOf(result: EngineResult, path: string, without: string | undefined): number {
  const others = without === undefined ? 0 : garbageOf(operationOf(result, without));
  return garbageOf(operationOf(result, path)) - others;
}

/** In the heap and in array buffers. */
function garbageOf(operation: OperationFigures | undefined): number {
  return operation === undefined ? NaN : operation.heapBytes + operation.bufferBytes;
}

function body({ operations, profile }: EngineResult): string[] {
  const rows = operations.map(({ name, ns, leastNs, heapBytes, bufferBytes, what }) => [
    name,
    numberText(ns),
    numberText(leastNs),
    numberText(heapBytes),
    numberText(bufferBytes),
    what,
  ]);
  const shares = Object.entries(profile).map(([path, parts]) => {
    const texts = Object.entries(parts).map(([part, share]) => `${part} ${percentText(share)}`);
    return `- **${path}**: ${texts.join(', ')}`;
  });
  return [
    `Median and minimum time and allocation per operation, without sockets. The target for the receive path's own allocation
excludes "${HANDLE}": the payload and the handler's promise, which any transport allocates.`,
    markdownTable(['Operation', 'Median ns', 'Min ns', 'Heap bytes', 'Buffer bytes', 'Description'], rows),
    'CPU profile of the two paths:',
    shares.join('\n'),
  ];
}
