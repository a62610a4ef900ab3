import type { GwyhNode } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';
import { RENEW_MS } from './home.js';
import type { Homes } from './homes.js';
import { encodePacket } from '../base/packet.js';

/** A load that hangs on one replica holds the others up for at most this long, ms. */
export const MAX_WAIT_MS = 5_000;

/** A lease that this replica holds while its loader runs. */
export class OwnLease {
  private readonly renewedUntil: number;
  private cancelTimer: (() => void) | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly homes: Homes,
    private readonly home: MemberId,
    readonly name: { readonly id: string; readonly lease: number },
  ) {
    this.renewedUntil = node.clock.now() + MAX_WAIT_MS;
    this.scheduleRenewal();
  }

  /** Without an offer, the replicas that wait load for themselves. */
  end(offer = encodePacket({ type: 'release', ...this.name })): void {
    this.cancelTimer?.();
    this.homes.tell(this.home, offer);
  }

  private scheduleRenewal(): void {
    const { clock, isClosed } = this.node;
    if (isClosed || clock.now() >= this.renewedUntil) return;
    this.cancelTimer = clock.schedule(clock.now() + RENEW_MS, () => {
      this.homes.tell(this.home, encodePacket({ type: 'renew', ...this.name }));
      this.scheduleRenewal();
    });
  }
}
