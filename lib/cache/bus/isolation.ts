import { type GwyhNode, isVisitor, type MemberInfo } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';

/** Whether a node is connected to another instance. A visitor makes a lone node ready, but brings no invalidations. */
export class Isolation {
  /** Called when the node has found an instance, or lost its last one. */
  readonly listeners = new Set<(isIsolated: boolean) => void>();
  /** Any live member that is no visitor. */
  private instance: MemberId | undefined;
  /** As the node's events have reported it, so that a short loss of all links is not overlooked. */
  private isReady: boolean;
  private wasIsolated: boolean;

  /** @param onMistaken called when the only instance has turned out to be a visitor. */
  constructor(
    private readonly node: GwyhNode,
    onMistaken: () => void,
  ) {
    this.isReady = node.isReady;
    this.instance = this.findInstance();
    this.wasIsolated = this.isIsolated;
    node.on('ready', () => this.update(true, this.findInstance()));
    node.on('unready', () => this.update(false, this.instance));
    node.on('up', member => {
      if (this.instance === undefined && !isVisitor(member)) this.update(this.isReady, member.id);
    });
    const review = ({ id }: MemberInfo): void => {
      if (id === this.instance) this.update(this.isReady, this.findInstance());
    };
    node.on('left', review);
    node.on('down', review);
    // A visitor in an ordinary zone is known only by its tag.
    node.on('tags', member => {
      if (member.id !== this.instance) return;
      review(member);
      if (this.instance === undefined) onMistaken();
    });
  }

  get isIsolated(): boolean {
    return !this.node.isReady || this.instance === undefined;
  }

  private update(isReady: boolean, instance: MemberId | undefined): void {
    this.isReady = isReady;
    this.instance = instance;
    const isIsolated = !isReady || instance === undefined;
    if (isIsolated === this.wasIsolated) return;
    this.wasIsolated = isIsolated;
    for (const listener of this.listeners) listener(isIsolated);
  }

  private findInstance(): MemberId | undefined {
    return this.node.members().find(member => !isVisitor(member))?.id;
  }
}
