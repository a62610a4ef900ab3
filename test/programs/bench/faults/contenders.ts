/** The columns of the table. Each has a cluster of its own. */
export const CONTENDERS = ['nats', 'gwyh', 'idempotent'] as const;
export type Contender = (typeof CONTENDERS)[number];

export const CONTENDER_TITLES: Record<Contender, string> = {
  nats: 'NATS',
  gwyh: 'gwyh',
  idempotent: 'gwyh, idempotent',
};
