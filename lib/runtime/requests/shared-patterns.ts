import { describeValue, NEST_NAMESPACE } from '../../shared/index.js';
import type { Balancer } from '../routing/load-balancing/load-balancer.js';
import type { Query } from './query.js';
import type { RequestParts } from './call.js';

const MAX_WARNINGS = 32;
const MAX_CHECKED = 256;

/** Warns once per pattern if several services could answer a `send()`. */
export class SharedPatterns {
  private readonly checked = new Set<Balancer>();
  private readonly warned = new Set<string>();

  constructor(private readonly parts: Pick<RequestParts, 'directory' | 'settings' | 'sharedNames'>) {}

  /** Must be called when the members or a profile change. */
  invalidate(): void {
    this.checked.clear();
  }

  check({ handler: { namespace, name }, tags }: Query, balancer: Balancer): void {
    if (namespace !== NEST_NAMESPACE || tags !== undefined || this.checked.has(balancer)) return;
    if (this.checked.size >= MAX_CHECKED) this.checked.clear();
    this.checked.add(balancer);
    this.parts.sharedNames.checkCandidates(balancer.candidates.map(({ member }) => member.id));
    const services = new Set(
      balancer.candidates.flatMap(({ member }) => this.parts.directory.nameOf(member.id)?.service ?? []),
    );
    if (services.size < 2 || this.warned.has(name) || this.warned.size >= MAX_WARNINGS) return;
    this.warned.add(name);
    this.parts.settings.logger.warn(
      'GWYH_REQUEST_PATTERN_SHARED',
      `Several services answer ${describeValue(name)}, and send() may reach any of them: ` +
        `${[...services].sort().map(describeValue).join(', ')}. To address one service, use ` +
        'GwyhModule.registerClients() or client.forService().',
    );
  }
}
