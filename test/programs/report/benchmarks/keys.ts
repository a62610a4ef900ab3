import type { Ratios } from '../../bench/transports/variants.js';
import { spreadText } from '../text.js';
import type { Section } from './section.js';

export const keys: Section<Ratios> = {
  name: 'keys',
  title: 'Ordering keys',
  countRuns: results => results.flatMap(({ throughput }) => throughput).length,
  body: results => [
    `One Nest application emits at full speed to a queue group of three members, with 1,000 [keys](../guides/ordering.md) in turn. A second
set of processes uses no keys, and the two take turns. With keys, the rate is ${spreadText(results.flatMap(({ throughput }) => throughput))} times the rate without.`,
  ],
};
