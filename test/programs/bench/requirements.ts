import { UsageError } from '../../support/processes/program.js';
import { missingRequirements, type Tool } from '../netns/bed/requirements.js';
import { missingBroker } from './transports/broker.js';

/** Throws a UsageError unless the machine has network namespaces, these tools and nats-server. */
export function checkRequirements(bench: string, tools: readonly Tool[]): void {
  const missing = missingRequirements(tools);
  if (missingBroker('nats') !== undefined) missing.push('nats-server (Debian: apt-get install nats-server)');
  if (missing.length > 0) throw new UsageError(`The ${bench} benchmark needs ${missing.join(' and ')}.`);
}
