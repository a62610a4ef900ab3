import type { NodeId } from '../../../engine/index.js';
import { describeValue, type WarningCode } from '../../../shared/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import type { MemberName } from '../../members/member-info.js';

/** How long a warning waits for the name of its member, ms. */
const NAME_WAIT_MS = 250;

/** How messages refer to a member. */
const MENTION = /(?<=\b[Nn]ode )[0-9a-f]{32}\b/;

export interface LabelSource {
  nameOf(id: NodeId): MemberName | undefined;
  addressOf(id: NodeId): string | undefined;
  /** Asks the member for its name, unless that is known or hopeless. Returns whether it did. */
  fetchName(id: NodeId): boolean;
}

/** Names members by service, host and address. As a logger, it adds them to the `node <id>` in a message. */
export class MemberLabels {
  /** The timers of the warnings that wait. Their sources are throttled. */
  private readonly waiting = new Map<string, { code: WarningCode; cancel: () => void }>();

  constructor(
    private readonly settings: Pick<NodeSettings, 'logger' | 'network'>,
    private readonly source: LabelSource,
  ) {}

  /** Such as `3f2a… ("billing" on "billing-7d9f-x7k2p", 10.0.0.7:6969)`, or as much of it as is known. */
  labelOf(id: NodeId): string {
    const name = this.source.nameOf(id);
    const facts = [name && `${describeValue(name.service)} on ${describeValue(name.host)}`, this.source.addressOf(id)];
    return facts.some(Boolean) ? `${id} (${facts.filter(Boolean).join(', ')})` : id;
  }

  /** Such as `"billing" on "billing-7d9f-x7k2p" (10.0.0.7:6969)`. The id stands in for a name that is not known. */
  nameOf(id: NodeId): string {
    const name = this.source.nameOf(id);
    const address = this.source.addressOf(id);
    const who = name ? `${describeValue(name.service)} on ${describeValue(name.host)}` : `member ${id}`;
    return address === undefined ? who : `${who} (${address})`;
  }

  /** Asks a member for its name ahead of a warning. */
  fetchName(id: NodeId): void {
    this.source.fetchName(id);
  }

  log(message: string): void {
    this.settings.logger.log(this.complete(message));
  }

  warn(code: WarningCode, message: string): void {
    const { network } = this.settings;
    const id = MENTION.exec(message)?.[0];
    if (id === undefined || this.waiting.has(message) || !this.source.fetchName(id)) return this.warnNow(code, message);
    const cancel = network.schedule(network.now() + NAME_WAIT_MS, () => this.warnNow(code, message));
    this.waiting.set(message, { code, cancel });
  }

  reportPending(): void {
    for (const [message, { code }] of this.waiting) this.warnNow(code, message);
  }

  private warnNow(code: WarningCode, message: string): void {
    this.waiting.get(message)?.cancel();
    this.waiting.delete(message);
    this.settings.logger.warn(code, this.complete(message));
  }

  private complete(message: string): string {
    return message.replace(MENTION, id => this.labelOf(id));
  }
}
