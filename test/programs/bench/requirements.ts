import { UsageError } from '../../support/processes/program.js';
import { missingRequirements, type Tool } from '../netns/bed/requirements.js';
import { type BrokerName, missingBroker } from './transports/broker.js';

/** Throws a UsageError unless the machine has network namespaces, these tools and the broker. */
export function checkRequirements(bench: string, tools: readonly Tool[], broker: BrokerName = 'nats'): void {
  const missing = missingRequirements(tools);
  if (missingBroker(broker) !== undefined) missing.push(`${broker}-server (Debian: apt-get install ${broker}-server)`);
  if (missing.length > 0) throw new UsageError(`The ${bench} benchmark needs ${missing.join(' and ')}.`);
}
