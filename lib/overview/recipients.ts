import { type DeliveryStatistics, matchesPattern, OTHER_PATTERNS, type PatternInfo } from '../runtime/index.js';

export function handles({ pattern, wildcards }: PatternInfo, name: string): boolean {
  return pattern === name || (wildcards === true && matchesPattern(pattern, name));
}

/** Whether a handler of the service gets these events. Those for a whole service also reach its queue groups. */
export function takesDelivery(
  name: string,
  handler: PatternInfo,
  { pattern, queue, service }: Pick<DeliveryStatistics, 'pattern' | 'queue' | 'service'>,
): boolean {
  const isAddressed = (service ?? name) === name && (queue ?? handler.queue) === handler.queue;
  const mayMatch = pattern === OTHER_PATTERNS || handler.pattern === OTHER_PATTERNS || handles(handler, pattern);
  return handler.kind === 'event' && isAddressed && mayMatch;
}
