// CREATE TABLE peers (address text PRIMARY KEY, seen_at timestamptz NOT NULL);
import type { GwyhPeersFunction } from 'nestjs-gwyh';
import type { Database } from './database'; // add .js in an ES module project

/** @param ownAddress The `host:port` at which the other instances reach this one. */
export function tablePeers(db: Database, ownAddress: string): GwyhPeersFunction {
  // The node calls this at least once a minute, which keeps the instance's own row fresh.
  return async () => {
    await db.query('INSERT INTO peers VALUES ($1, now()) ON CONFLICT (address) DO UPDATE SET seen_at = now()', [
      ownAddress,
    ]);
    // The cache assumes that an unreachable instance has ended once its row is gone, so do not shorten this.
    await db.query(`DELETE FROM peers WHERE seen_at < now() - interval '5 minutes'`);
    const { rows } = await db.query<{ address: string }>('SELECT address FROM peers');
    return rows.map(row => row.address);
  };
}
