import { Injectable } from '@nestjs/common';
import { GwyhCache } from 'nestjs-gwyh/cache';
import { DataSource, type EntitySubscriberInterface, type UpdateEvent } from 'typeorm';
import { Probe } from '../serve';
import { Account } from './typeorm-options';

/** Invalidates within the transaction that `save()` begins by itself. */
@Injectable()
export class AccountSubscriber implements EntitySubscriberInterface<Account> {
  constructor(
    private readonly dataSource: DataSource,
    private readonly cache: GwyhCache,
    private readonly probe: Probe,
  ) {
    dataSource.subscribers.push(this);
  }

  async deposit(id: number, amount: number) {
    const { manager } = this.dataSource;
    const account = await manager.findOneByOrFail(Account, { id });
    account.balance += amount;
    await manager.save(account, { data: { needsInvalidation: true } });
    return account.balance;
  }

  async afterUpdate({ entity, queryRunner }: UpdateEvent<Account>) {
    // The other services invalidate by themselves.
    if (!queryRunner.data.needsInvalidation) return;
    await this.cache.invalidate(`account:${entity!.id}`);
    await this.probe.pause();
  }
}
