// CREATE TABLE peers (address text PRIMARY KEY, seen_at timestamptz NOT NULL);
import { setTimeout as sleep } from 'node:timers/promises';
import { Logger, type OnModuleDestroy } from '@nestjs/common';
import type { GwyhPeersFunction } from 'nestjs-gwyh';
import type { Database } from './database'; // add .js in an ES module project

/** @param ownAddress The `host:port` at which the other instances reach this one. */
export function tablePeers(db: Database, ownAddress: string): GwyhPeersFunction & OnModuleDestroy {
  let isStopping = false;
  let registration: Promise<unknown> | undefined;

  // The node calls this at least once a minute, which keeps the instance's own row fresh.
  async function list() {
    const register = 'INSERT INTO peers VALUES ($1, now()) ON CONFLICT (address) DO UPDATE SET seen_at = now()';
    if (!isStopping) await (registration = db.query(register, [ownAddress]));
    // The cache assumes that an unreachable instance has ended once its row is gone, so do not shorten this.
    await db.query(`DELETE FROM peers WHERE seen_at < now() - interval '5 minutes'`);
    const { rows } = await db.query<{ address: string }>('SELECT address FROM peers');
    return rows.map(row => row.address);
  }

  // If the row stayed, new instances would take this one for unreachable.
  async function deregister() {
    await Promise.allSettled([registration]);
    await db.query('DELETE FROM peers WHERE address = $1', [ownAddress]);
  }

  async function onModuleDestroy() {
    isStopping = true;
    // A database that is down must not delay the shutdown.
    await Promise.race([deregister().catch(error => Logger.error(error)), sleep(2_000, undefined, { ref: false })]);
  }

  return Object.assign(list, { onModuleDestroy });
}
