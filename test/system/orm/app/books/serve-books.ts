import { Injectable, type ModuleMetadata, type Type } from '@nestjs/common';
import { ModuleRef } from '@nestjs/core';
import { GwyhNode } from 'nestjs-gwyh';
import { ignoreRollback, Rollback, type Work } from '../database';
import { outsideHandlers, Probe, serve } from '../serve';
import { checkForm, type ResultForm } from './result-forms';

interface Books<Tx> {
  findOne(isbn: string, tx?: Tx): Promise<{ title: string; author: { name: string } } | null>;
  retitle(isbn: string, title: string, tx?: Tx): Promise<void>;
}

interface Application<Orm, Tx> extends ModuleMetadata {
  books: Type<Books<Tx>>;
  token: Type<Orm> | string;
  /** The query of `findOne()`. */
  findUncached(orm: Orm, isbn: string): Promise<unknown>;
  transaction(orm: Orm, work: Work<Tx>): Promise<unknown>;
  forms: Record<string, ResultForm<Orm>>;
  services?: Record<string, Type>;
}

/** Starts an application of docs/guides/orms.md, with the callers that the scenarios need. */
export function serveBooks<Orm, Tx>(application: Application<Orm, Tx>) {
  const { books, token, findUncached, transaction, forms, services, imports, providers = [] } = application;

  @Injectable()
  class Callers {
    private books!: Books<Tx>;
    private orm!: Orm;

    constructor(
      private readonly modules: ModuleRef,
      private readonly probe: Probe,
    ) {}

    onModuleInit() {
      this.books = this.modules.get(books, { strict: false });
      this.orm = this.modules.get(token, { strict: false });
    }

    findUncached(isbn: string) {
      return findUncached(this.orm, isbn);
    }

    async modifyResult(isbn: string) {
      (await this.books.findOne(isbn))!.author.name = 'Modified';
    }

    async checkForms() {
      const node = this.modules.get(GwyhNode, { strict: false });
      for (const [name, form] of Object.entries(forms)) await checkForm(node, this.orm, name, form);
    }

    async readRepeatedly(isbn: string, reads: number) {
      for (let count = 0; count < reads; count++) await this.books.findOne(isbn);
    }

    /** Returns the title that the transaction saw, unless it is rolled back. */
    retitleAndPause(isbn: string, title: string, rollBack: boolean) {
      const work: Work<Tx> = async tx => {
        await this.books.retitle(isbn, title, tx);
        const seen = await this.books.findOne(isbn, tx);
        await this.probe.pause();
        if (rollBack) throw new Rollback();
        return seen?.title;
      };
      // In a handler, the cache would be right even if it did not follow the transaction.
      return outsideHandlers(() => transaction(this.orm, work)).catch(ignoreRollback);
    }
  }

  void serve({ imports, providers: [...providers, Callers] }, { books, callers: Callers, ...services });
}
