import { Inject, Injectable } from '@nestjs/common';
import { PrismaPg } from '@prisma/adapter-pg';
import { type Account, type Database, POOL_SIZE, type Work } from '../database';
import { type Prisma, PrismaClient } from '../generated/client';

type Tx = Prisma.TransactionClient;

@Injectable()
export class PrismaService extends PrismaClient {
  constructor() {
    // The default timeouts would end a deadlock, and fail on a busy machine.
    super({ adapter: new PrismaPg({ max: POOL_SIZE }), transactionOptions: { maxWait: 60_000, timeout: 60_000 } });
  }
}

@Injectable()
export class PrismaDatabase implements Database<Tx> {
  readonly ways: Database<Tx>['ways'];

  constructor(@Inject('PRISMA') private readonly prisma: PrismaClient) {
    const extended = prisma.$extends({});
    this.ways = {
      '$transaction()': work => prisma.$transaction(work),
      'a client that is extended at startup': work => extended.$transaction(tx => work(tx as Tx)),
      'a client that is extended for each request': work => prisma.$extends({}).$transaction(tx => work(tx as Tx)),
    };
  }

  serializable(work: Work<Tx>) {
    return this.prisma.$transaction(work, { isolationLevel: 'Serializable' });
  }

  savepoint(work: Work<Tx>, tx: Tx) {
    return tx.$transaction(work);
  }

  find(id: number, tx: Tx = this.prisma) {
    return tx.account.findUnique({ where: { id } });
  }

  save({ id, balance }: Account, tx: Tx = this.prisma) {
    return tx.account.update({ where: { id }, data: { balance } });
  }

  query(sql: string, tx: Tx = this.prisma) {
    return tx.$queryRawUnsafe(sql);
  }
}
