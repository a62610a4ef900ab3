/** The transports that carry the members' events. */
export const TRANSPORTS = ['gwyh', 'nats'] as const;
export type TransportName = (typeof TRANSPORTS)[number];

export const TRANSPORT_TITLES: Record<TransportName, string> = { gwyh: 'gwyh', nats: 'NATS' };

/** What a member does, on either transport. */
export interface Role {
  readonly service: string;
  /** The pattern of its event handler, if it has one. */
  readonly handles?: string;
  readonly emits?: string;
  readonly queue?: string;
  /** Only gwyh has this limit. */
  readonly concurrency?: number;
}

/** The argument of a member's process, as JSON. */
export interface MemberSetup extends Role {
  readonly transport: TransportName;
  readonly bind: string;
  /** The seeds, or the broker. */
  readonly addresses: string[];
  readonly logsWarnings: boolean;
}
