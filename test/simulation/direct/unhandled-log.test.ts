import { expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';

const nameOf = (i: number) => String(i).replace(/\d/g, digit => 'ghijklmnop'[digit]);
const many = (patternOf: (i: number) => string) => Array.from({ length: 200 }, (_, i) => patternOf(i));

async function start() {
  const lines: string[] = [];
  const logger = { log: line => lines.push(line), warn() {}, error() {} };
  const deployment = createDeployment(1, {}, { patterns: ['p1'], logger });
  const [emitter] = await startInstances(deployment, 2);
  await deployment.pass(5_000);
  /** Emits the patterns, and returns those that were logged. */
  async function emit(patterns: string[]) {
    for (const pattern of patterns) emitEvents(deployment, emitter, 1, 40, undefined, pattern);
    await deployment.pass(1_000);
    return lines.splice(0).flatMap(line => /No member handles the event "(.*?)"/.exec(line)?.[1] ?? []);
  }
  return { deployment, emit };
}

it.each([
  ['numbers', i => `user.${i}.updated`],
  ['hashes', i => `user:ab${i}f:updated`],
  ['UUIDs', i => `user_0b1e55ed-${(0xaa00 + i).toString(16)}-4abc-beef-0123456789ab`],
])('logs one line for patterns that differ in %s', async (_ids, patternOf) => {
  const { emit } = await start();
  const others = ['user.creatd', 'user.v1.created', 'user.v2.created'];
  expect(await emit([...many(patternOf), ...others, ...others])).toEqual([patternOf(0), ...others]);
});

it('logs five patterns with the same first word, and still logs others', async () => {
  const { emit } = await start();
  const patterns = many(i => `user.${nameOf(i)}.updated`);
  expect(await emit([...patterns, 'order.payed'])).toEqual([...patterns.slice(0, 5), 'order.payed']);
});

it('logs new patterns again ten minutes after a flood', async () => {
  const { deployment, emit } = await start();
  expect(await emit([...many(nameOf), 'order.payed'])).toHaveLength(50);
  await deployment.pass(600_000);
  expect(await emit([nameOf(0), 'order.payed'])).toEqual(['order.payed']);
});
